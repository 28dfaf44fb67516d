package mockdriver

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// housekeepingTimeout keeps a hung server from blocking a failure report or the pool.
const housekeepingTimeout = 20 * time.Second

const (
	// defaultGrace is how long the calls in flight may take to finish when a server stops.
	defaultGrace = 5 * time.Second
	// stopTimeout is how long a server may take to exit after its grace period.
	stopTimeout = 5 * time.Second
)

// StartTimeout is how long Start and Reuse wait for a new server. Change it before any test runs.
var StartTimeout = time.Minute

// server is a `mockdriver serve` process, which may serve several tests in turn.
type server struct {
	endpoint string
	explored bool     // whether `mockdriver explore` owns the process
	session  *session // nil unless the server is from Connect

	scenarioPath string // the absolute path of --scenario, which is no file for a built-in name

	logPath  string
	logStart int // the offset at which the current test's part of the log starts

	// connection is separate from Driver.Conn, because the test may close that.
	connection *grpc.ClientConn
	services   sync.Map // method descriptors by service name

	cleanups []func()
}

// startServer runs `mockdriver serve` in a temporary directory and waits until it is ready.
func startServer(options []string) (*server, error) {
	started := &server{}
	if err := started.launch(options); err != nil {
		started.stop()
		return nil, err
	}
	return started, nil
}

func (server *server) launch(options []string) error {
	program, err := findProgram()
	if err != nil {
		return err
	}
	directory, err := newPrivateDirectory(program)
	if err != nil {
		return err
	}
	server.onStop(directory.remove)
	socket := filepath.Join(directory.path, "csi.sock")
	server.endpoint, server.logPath = "unix://"+socket, filepath.Join(directory.path, "log")
	server.scenarioPath = absolute(optionValue(options, "scenario"))
	log, err := os.Create(server.logPath)
	if err != nil {
		return err
	}
	defer log.Close()

	arguments, grace := []string{"serve", "--endpoint", socket, "--until-stdin-closes"}, defaultGrace
	arguments = append(arguments, "--evidence-dir", directory.path)
	if value := optionValue(options, "grace-seconds"); value == "" {
		arguments = append(arguments, fmt.Sprint("--grace-seconds=", grace.Seconds()))
	} else {
		number, _ := strconv.ParseFloat(value, 64) // The server reports an invalid value.
		grace = time.Duration(number * float64(time.Second))
	}
	process := exec.Command(program, append(arguments, options...)...)
	process.Env, process.Stderr, process.ExtraFiles = serverEnvironment(), log, []*os.File{directory.inUse}
	stdout, err := server.run(process, grace)
	if err != nil {
		return fmt.Errorf("cannot run %s: %w; %s", program, err, programHint)
	}
	banner, err := readBanner(stdout)
	if err != nil {
		process.Process.Kill()
		return errors.Join(checkProgramVersion(program),
			fmt.Errorf("mockdriver failed to start with flags %q and variables %q: %w; its log:\n%s",
				options, settingNames(process.Env), err, tail(server.log(0))))
	}
	if err := checkVersion(program, banner); err != nil {
		return err
	}
	if err := linkVolumes(directory.path, options); err != nil {
		return err
	}
	return server.connect()
}

// readBanner returns the first line of a server's output, which it prints when it is ready.
func readBanner(stdout io.Reader) (string, error) {
	lines := make(chan string, 1)
	go func() {
		defer close(lines)
		if scanner := bufio.NewScanner(stdout); scanner.Scan() {
			lines <- scanner.Text()
		}
	}()
	select {
	case line, isReady := <-lines:
		if !isReady {
			return "", errors.New("it exited before it was ready")
		}
		return line, nil
	case <-time.After(StartTimeout):
		return "", fmt.Errorf("it was not ready within %g s", StartTimeout.Seconds())
	}
}

// run starts a process that exits when its standard input closes, and returns its standard output.
// stop kills the process if it outlasts its grace period.
func (server *server) run(process *exec.Cmd, grace time.Duration) (io.Reader, error) {
	stdin, err := process.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := process.Start(); err != nil {
		return nil, err
	}
	server.onStop(func() {
		stdin.Close()
		timer := time.AfterFunc(grace+stopTimeout, func() { process.Process.Kill() })
		defer timer.Stop()
		process.Wait()
	})
	return stdout, nil
}

func (server *server) onStop(cleanup func()) {
	server.cleanups = append(server.cleanups, cleanup)
}

// stop releases whatever this package has acquired for the server, in reverse order.
func (server *server) stop() {
	for index := len(server.cleanups) - 1; index >= 0; index-- {
		server.cleanups[index]()
	}
}

func (server *server) connect() (err error) {
	if server.connection, err = server.dial(); err == nil {
		server.onStop(func() { server.connection.Close() })
	}
	return err
}

func (server *server) dial() (*grpc.ClientConn, error) {
	options := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
	if server.session != nil {
		options = append(options, server.session.dialOptions()...)
	}
	return grpc.NewClient(strings.Replace(server.endpoint, "tcp://", "passthrough:///", 1), options...)
}

// control calls an RPC such as "State/Reset" without involving a test. response may be nil.
func (server *server) control(method string, request Fields, response any) error {
	text, err := json.Marshal(request)
	if err != nil {
		return err
	}
	if response == nil {
		response = &struct{}{}
	}
	return server.invoke(housekeepingTimeout, server.connection, controlPackage+method, string(text), response)
}

// lastSequence returns the sequence number of the newest call, or -1 before the first.
func (server *server) lastSequence() (int64, error) {
	var counted struct {
		Last int64 `json:"last_sequence,string"`
	}
	err := server.control("Journal/CountCalls", Fields{}, &counted)
	return counted.Last, err
}

// log returns what the server has logged, starting at an offset from logSize.
func (server *server) log(start int) string {
	text, err := os.ReadFile(server.logPath)
	if err != nil {
		return fmt.Sprintf("unavailable: %v", err)
	}
	return string(text[min(start, len(text)):])
}

// logSize returns 0 if the log is unavailable, which log reports.
func (server *server) logSize() int {
	file, err := os.Stat(server.logPath)
	if err != nil {
		return 0
	}
	return int(file.Size())
}
