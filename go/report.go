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

// recordProblem keeps the message of a failed assertion for the report.
func (driver *Driver) recordProblem(problem string) {
	if current := driver.loan(); current != nil {
		current.mutex.Lock()
		defer current.mutex.Unlock()
		current.problems = append(current.problems, problem)
	}
}

// report logs the relevant timelines, the last calls and the server's log.
func (current *loan) report(t testing.TB) {
	t.Helper()
	current.mutex.Lock()
	failure := strings.Join(current.problems, "\n")
	current.mutex.Unlock()

	server := current.server
	var timeline struct{ Events []Event }
	if err := server.control("Diagnostics/GetTimeline", Fields{}, &timeline); err != nil {
		t.Logf("calls of mockdriver:\nunavailable, so the server may have exited: %v", err)
	} else {
		for _, subject := range relevantSubjects(timeline.Events, failure) {
			t.Log(server.ctl("timeline", subject.field+"="+subject.id, fmt.Sprint("limit=", maxTimelineEvents)))
		}
		t.Logf("calls of mockdriver:\n%s", server.ctl("calls", fmt.Sprint("limit=", maxCalls)))
		_ = server.control("State/FlushLog", Fields{}, nil) // On failure, the log may lack its last calls.
	}
	t.Logf("log of mockdriver:\n%s", tail(server.log()))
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
