package mockdriver

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ReconnectTimeout is how long a driver from Connect waits for a server that restarts. Change it
// before any test runs.
var ReconnectTimeout = time.Minute

const (
	// connectTimeout is how long Connect waits for the server, which allows for a port-forward to start.
	connectTimeout = 5 * time.Second
	retryPause     = 100 * time.Millisecond
	// firstResumedMark is the lowest mark of a server that knows that it has restarted.
	firstResumedMark = 1_000_000
)

var hostAndPort = regexp.MustCompile(`^[^/]+:\d+$`)

// session is one test's use of a shared server. mockdriver/control/sessions.py has its rules.
type session struct {
	Name, Token string
	Repeatable  []string // the RPCs that are safe to send twice; a 0.6.0 server names none

	runID string      // the process that opened the session
	marks sync.Map    // the run ID of each result of Mark, by its decimal form
	lost  atomic.Bool // whether the last wait for the server has failed
}

// Connect uses a running server, such as a deployed driver, for one test. The endpoint is the
// address of its control API, such as "tcp://127.0.0.1:9000".
//
// The driver sees only later calls. When the test ends, the faults, disks, attachments and network
// interfaces that it added are removed. In Ginkgo, call Connect in BeforeEach.
func Connect(t testing.TB, endpoint string) *Driver {
	t.Helper()
	requireValue(t, "endpoint", endpoint)
	if hostAndPort.MatchString(endpoint) {
		endpoint = "tcp://" + endpoint
	} else if !strings.Contains(endpoint, ":") {
		endpoint = "unix://" + absolute(endpoint)
	} else if !strings.HasPrefix(endpoint, "tcp://") && !strings.HasPrefix(endpoint, "unix:") {
		t.Fatalf("invalid endpoint %q; expected tcp://HOST:PORT or unix:///PATH", endpoint)
	}
	shared := sessionFor(t, endpoint)
	t.Cleanup(func() {
		if shared.hasForgotten(shared.session.runID) {
			notify(t, []string{"the server restarted without --state, so this test's earlier faults were " +
				"not checked, and earlier sequence numbers now belong to other calls"})
		}
	})
	return shared.lend(t)
}

// sessionFor opens a session that closes when the test ends.
func sessionFor(t testing.TB, endpoint string) *server {
	t.Helper()
	shared := &server{endpoint: endpoint, session: &session{}}
	check(t, shared.connect())
	t.Cleanup(shared.stop) // closes only the connection
	check(t, shared.openSession())
	t.Cleanup(func() {
		t.Helper()
		var cleanup struct{ Notices []string }
		check(t, shared.control("State/CloseSession", Fields{"token": shared.session.Token}, &cleanup))
		notify(t, cleanup.Notices)
	})
	return shared
}

// ConnectStrict is like Connect, but warnings fail the test.
func ConnectStrict(t testing.TB, endpoint string) *Driver {
	t.Helper()
	return Connect(t, endpoint).makeStrict()
}

// RemoveLeftovers removes what connected tests have left behind, for example because they were
// killed. It also affects running tests, so call it before any of them starts.
func (driver *Driver) RemoveLeftovers(t testing.TB) {
	t.Helper()
	driver.control(t, "State/RemoveLeftovers", Fields{})
}

func (server *server) openSession() error {
	var about struct {
		Version string
		RunID   string `json:"run_id"` // Servers without sessions lack it.
	}
	if err := retry(connectTimeout, func() error { return server.probe(server.connection, &about) }); err != nil {
		return fmt.Errorf("cannot reach mockdriver's control API at %s: %w", server.endpoint, err)
	}
	if about.RunID == "" {
		return fmt.Errorf("the server at %s is mockdriver %s, which is too old for Connect; "+
			"deploy an image from the same commit as this module", server.endpoint, about.Version)
	}
	server.session.runID = about.RunID
	return server.control("State/OpenSession", Fields{}, server.session)
}

// hasForgotten reports whether the server has replaced that process without knowing of it.
func (server *server) hasForgotten(runID any) bool {
	var about Fields
	if server.control("State/GetServer", Fields{}, &about) != nil || about["run_id"] == runID {
		return false // The next request reports an error.
	}
	last, err := server.lastSequence()
	return err == nil && last < firstResumedMark
}

func (server *server) probe(connection *grpc.ClientConn, response any) error {
	return invoke(connectTimeout, connection, &server.services, controlPackage+"State/GetServer", "{}", response)
}

// invoke calls a method. In a session, it waits for a server that restarts.
func (server *server) invoke(
	timeout time.Duration, connection *grpc.ClientConn, method, request string, response any,
) error {
	attempt := func() error { return invoke(timeout, connection, &server.services, method, request, response) }
	if server.session == nil {
		return attempt()
	}
	// Only queries have a timeout, so a wait also outlasts the restart of a 0.6.0 server.
	isListed := slices.Contains(server.session.Repeatable, path.Base(method))
	if strings.HasPrefix(method, controlPackage) && (isListed || requestedWait(request) > 0) {
		return server.session.retry(attempt)
	}
	// Another request is sent only once, when the server is back.
	err := server.session.retry(func() error { return server.probe(connection, &struct{}{}) })
	if status.Code(err) == codes.Unavailable {
		return err
	}
	return attempt()
}

// retry waits for the server, unless that has already failed, so that a test waits only once.
func (session *session) retry(attempt func() error) error {
	timeout := ReconnectTimeout
	if session.lost.Load() {
		timeout = 0
	}
	err := retry(timeout, attempt)
	session.lost.Store(status.Code(err) == codes.Unavailable)
	return err
}

// retry repeats a request while the server is unreachable, for this long after the first failure.
func retry(timeout time.Duration, attempt func() error) error {
	err := attempt()
	for deadline := time.Now().Add(timeout); status.Code(err) == codes.Unavailable && time.Now().Before(deadline); {
		time.Sleep(retryPause)
		err = attempt()
	}
	return err
}

// dialOptions makes every request of a connection belong to the session, and reconnects quickly.
func (session *session) dialOptions() []grpc.DialOption {
	pause := backoff.Config{BaseDelay: retryPause, Multiplier: 1, MaxDelay: retryPause}
	return []grpc.DialOption{
		grpc.WithPerRPCCredentials(session),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: pause, MinConnectTimeout: housekeepingTimeout}),
	}
}

func (session *session) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"mockdriver-session": session.Token}, nil
}

func (*session) RequireTransportSecurity() bool { return false }
