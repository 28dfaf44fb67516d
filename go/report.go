package mockdriver

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// The limits of a failure report, which match those of the pytest plugin.
const (
	maxCalls          = 50
	maxTimelineEvents = 30
	maxLineCharacters = 500
	maxLogCharacters  = 10_000
)

// maxFailureCharacters limits the failure messages from which the server chooses the timelines.
const maxFailureCharacters = 100_000

// reportStart is where a test's part of a shared server's records begins.
type reportStart struct {
	after    int64 // the sequence number of the newest earlier call in the journal, or 0
	problems int   // the number of earlier problems
	log      int   // an offset in the log
}

// fail fails the test with a message that also selects the timelines of the report.
func (driver *Driver) fail(t testing.TB, problem string) {
	t.Helper()
	driver.recordProblem(problem) // This comes first, because Errorf ends a Ginkgo spec.
	t.Errorf("%s", problem)
}

// recordProblem keeps the message of a failed helper for the report.
func (driver *Driver) recordProblem(problem string) {
	if current := driver.loan(); current != nil {
		current.mutex.Lock()
		defer current.mutex.Unlock()
		current.problems = append(current.problems, problem)
	}
}

// markReported keeps the driver's owner from repeating the report of a test that shares it.
func (current *loan) markReported() {
	current.mutex.Lock()
	defer current.mutex.Unlock()
	current.reported = true
}

func (current *loan) hasReported() bool {
	current.mutex.Lock()
	defer current.mutex.Unlock()
	return current.reported
}

// report logs the relevant timelines, the last calls and the server's log.
func (current *loan) report(t testing.TB, start reportStart) {
	t.Helper()
	current.mutex.Lock()
	failure := strings.Join(current.problems[start.problems:], "\n")
	current.mutex.Unlock()

	server, after := current.server, max(start.after, 0)
	if server.session != nil {
		after = max(server.session.Mark, 0)
	}
	request := Fields{"failure": fmt.Sprintf("%.*s", maxFailureCharacters, failure), "after": after}
	var chosen struct {
		Volumes []string `json:"volume_ids"`
		Nodes   []string `json:"node_ids"`
	}
	if err := server.control("Diagnostics/ChooseTimelines", request, &chosen); err != nil {
		t.Logf("calls of mockdriver:\nunavailable, so the server may have exited: %v", err)
	} else {
		since, limit := fmt.Sprint("after=", after), fmt.Sprint("limit=", maxTimelineEvents)
		for _, id := range chosen.Volumes {
			t.Log(server.ctl("timeline", "volume_id="+id, since, limit))
		}
		for _, id := range chosen.Nodes {
			t.Log(server.ctl("timeline", "node_id="+id, since, limit))
		}
		t.Logf("calls of mockdriver:\n%s", server.ctl("calls", since, fmt.Sprint("limit=", maxCalls)))
		_ = server.control("State/FlushLog", Fields{}, nil) // On failure, the log may lack its last calls.
	}
	if server.session == nil {
		t.Logf("log of mockdriver:\n%s", tail(server.log(start.log)))
	}
}

// ctl returns the output of a `mockdriver ctl` command, or the reason why there is none.
func (server *server) ctl(arguments ...string) string {
	program, err := findProgram()
	if err != nil {
		return fmt.Sprintf("unavailable: %v", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), housekeepingTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, program,
		append([]string{"ctl", "--endpoint", server.endpoint}, arguments...)...)
	command.Env = slices.DeleteFunc(os.Environ(), isSetting) // They can change the output format.
	output, err := command.CombinedOutput()
	lines := strings.Split(strings.TrimSpace(string(output)), "\n")
	for index, line := range lines {
		if characters := []rune(line); len(characters) > maxLineCharacters {
			lines[index] = fmt.Sprintf("%s…(%d characters)", string(characters[:maxLineCharacters]), len(characters))
		}
	}
	if err != nil {
		lines = append(lines, fmt.Sprintf("mockdriver ctl %s failed: %v", arguments[0], err))
	}
	return strings.Join(lines, "\n")
}

func tail(log string) string {
	characters := []rune(log)
	if len(characters) <= maxLogCharacters {
		return log
	}
	return fmt.Sprintf("…(%d characters)\n%s", len(characters), string(characters[len(characters)-maxLogCharacters:]))
}
