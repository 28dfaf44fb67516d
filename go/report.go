package mockdriver

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The limits of a failure report, which match those of the pytest plugin.
const (
	maxCalls          = 50
	maxOtherCalls     = 10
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

	server := current.server
	output := &report{t: t, server: server, after: max(start.after, 0), shown: map[string]bool{}, fields: map[string]string{}}
	if err := output.logJournal(failure); err != nil {
		t.Logf("calls of mockdriver:\nunavailable, so the server may have exited: %v", err)
	} else {
		_ = server.control("State/FlushLog", Fields{}, nil) // On failure, the log may lack its last lines.
	}
	if server.session != nil {
		return
	}
	if log := withoutLastCalls(server.log(start.log), output.endedCalls); log != "" {
		t.Logf("log of mockdriver:\n%s", tail(log))
	}
	if file, err := os.Stat(server.scenarioPath); err == nil && !file.IsDir() {
		t.Logf("mockdriver started with the scenario %s", server.scenarioPath)
	}
}

// report logs timelines and calls, and shows each event only once, like mockdriver/testing/report.py.
type report struct {
	t      testing.TB
	server *server
	after  int64

	shown      map[string]bool
	fields     map[string]string // the last request and response of each RPC, volume and node
	endedCalls int
}

type timedCall struct {
	Call
	Seconds float64 `json:"duration_seconds"`
}

type timedEvent struct {
	Event
	Call *timedCall `json:"call"`
}

type callList struct {
	Calls []timedCall
	Total int `json:"total,string"`
}

func (report *report) logJournal(failure string) error {
	report.t.Helper()
	var chosen struct {
		Volumes []string  `json:"volume_ids"`
		Nodes   []string  `json:"node_ids"`
		Own     *callList `json:"own_calls"`
	}
	request := Fields{"failure": fmt.Sprintf("%.*s", maxFailureCharacters, failure), "after": report.after}
	if err := report.server.control("Diagnostics/ChooseTimelines", request, &chosen); err != nil {
		return err
	}
	if report.server.session != nil && chosen.Own == nil {
		report.t.Log("the following timelines and calls are possibly from other tests")
	}
	for _, id := range chosen.Volumes {
		report.logTimeline("volume_id", id)
	}
	for _, id := range chosen.Nodes {
		report.logTimeline("node_id", id)
	}
	title, filter, limit := "calls of mockdriver:", Fields{"after": report.after}, maxCalls
	if chosen.Own != nil {
		report.logCalls(title, *chosen.Own)
		if slices.ContainsFunc(chosen.Own.Calls, func(call timedCall) bool { return call.Code != "OK" }) {
			return nil
		}
		// The cause may be a volume that the test has never named.
		title, filter["code"], limit = "failed calls, possibly from other tests:", "!OK", maxOtherCalls
	}
	var listed callList
	err := report.server.control("Journal/ListCalls", Fields{"filter": filter, "limit": limit}, &listed)
	report.logCalls(title, listed)
	running := slices.DeleteFunc(listed.Calls, func(call timedCall) bool { return call.Code != "RUNNING" })
	report.endedCalls = listed.Total - len(running)
	return err
}

func (report *report) logTimeline(field, id string) {
	report.t.Helper()
	var timeline struct {
		Title, Incomplete string
		Events            []timedEvent
		Total             int `json:"total,string"`
	}
	request := Fields{field: id, "after": report.after, "limit": maxTimelineEvents}
	if err := report.server.control("Diagnostics/GetTimeline", request, &timeline); err != nil {
		report.t.Logf("the timeline of %s is unavailable: %v", id, err)
		return
	}
	title := "timeline of " + timeline.Title
	if timeline.Incomplete != "" {
		title += fmt.Sprintf(" (incomplete: %s)", timeline.Incomplete)
	}
	if len(timeline.Events) == 0 && timeline.Incomplete != "" {
		report.t.Log(reportLine(title + ": no events"))
	}
	report.logEvents(title, timeline.Events, timeline.Total)
}

func (report *report) logCalls(title string, listed callList) {
	report.t.Helper()
	var events []timedEvent
	for index, call := range listed.Calls {
		volume, _ := call.Request["volume_id"].(string)
		node, _ := call.Request["node_id"].(string)
		if node == "" {
			node = call.NodeID
		}
		words := []string{volume, node, "->", call.Code, call.Message}
		if call.TimedOut {
			words = append(words, "(client timed out)")
		}
		words = slices.DeleteFunc(words, func(word string) bool { return word == "" })
		event := Event{Time: call.Start, RPC: call.RPC, Summary: strings.Join(words, " "), VolumeID: volume, NodeID: node}
		events = append(events, timedEvent{event, &listed.Calls[index]})
	}
	report.logEvents(title, events, listed.Total)
}

// logEvents logs the events that no earlier section has. They are the last of this total.
func (report *report) logEvents(title string, events []timedEvent, total int) {
	report.t.Helper()
	lines := []string{title}
	if total > len(events) {
		lines = append(lines, fmt.Sprintf("(older events omitted: %d)", total-len(events)))
	}
	fresh := slices.DeleteFunc(slices.Clone(events), func(event timedEvent) bool { return report.shown[event.key()] })
	if len(fresh) == 0 {
		return
	}
	for _, event := range fresh {
		report.shown[event.key()] = true
		lines = append(lines, report.eventLines(event)...)
	}
	if len(events) > len(fresh) {
		lines = append(lines, fmt.Sprintf("(events shown above: %d)", len(events)-len(fresh)))
	}
	for index, line := range lines {
		lines[index] = reportLine(line)
	}
	report.t.Log(strings.Join(lines, "\n"))
}

func (event timedEvent) key() string {
	if event.Call != nil {
		return fmt.Sprint("call ", event.Call.Sequence)
	}
	return fmt.Sprint(event.Time, event)
}

// eventLines adds the fields that the event's summary lacks, unless a retry only repeats them.
func (report *report) eventLines(event timedEvent) []string {
	label, call := strings.Replace(event.Kind, "change", "out-of-band", 1), &timedCall{}
	if event.Call != nil {
		label, call = event.key(), event.Call
	}
	lines := []string{fmt.Sprintf("%s  %-11s  %s", event.Time.Format("15:04:05.000"), label, event)}
	if call.Seconds >= 0.1 {
		lines[0] += fmt.Sprintf("  [%.1f s]", call.Seconds)
	}
	add := func(heading string, texts ...string) {
		for _, text := range texts {
			lines = append(lines, fmt.Sprintf("%27s%s: %s", "", heading, text))
		}
	}
	addFields := func(side string, fields map[string]any) {
		delete(fields, "volume_id")
		delete(fields, "node_id")
		text, _ := json.Marshal(fields) // They were decoded from JSON.
		if key := fmt.Sprintln(event.RPC, event.VolumeID, event.NodeID, side); len(fields) > 0 && report.fields[key] != string(text) {
			report.fields[key] = string(text)
			add(side, string(text))
		}
	}
	add("fault", call.Faults...)
	add("spec violation", call.Violations...)
	add("warning", call.Warnings...)
	addFields("request", call.Request)
	addFields("response", call.Response)
	return lines
}

var (
	unprintable = regexp.MustCompile(`[\p{C}\p{Zl}\p{Zp}]`)
	loggedCall  = regexp.MustCompile(`^(\S+ \w+ [A-Z_]+ [\d.]+ms |{"time":"[^"]*","call":|gRPCCall: )`)
)

// reportLine escapes control characters, and truncates a long line.
func reportLine(line string) string {
	line = unprintable.ReplaceAllStringFunc(line, func(text string) string {
		return strings.Trim(strconv.Quote(text), `"`)
	})
	if characters := []rune(line); len(characters) > maxLineCharacters {
		return fmt.Sprintf("%s…(%d characters)", string(characters[:maxLineCharacters]), len(characters))
	}
	return line
}

// withoutLastCalls drops the lines of the journal's calls. Those from before a reset stay.
func withoutLastCalls(log string, count int) string {
	lines := strings.Split(log, "\n")
	for index := len(lines) - 1; index >= 0 && count > 0; index-- {
		if loggedCall.MatchString(lines[index]) {
			lines, count = slices.Delete(lines, index, index+1), count-1
		}
	}
	return strings.TrimSpace(strings.Join(lines, "\n"))
}

func tail(log string) string {
	characters := []rune(log)
	if len(characters) <= maxLogCharacters {
		return log
	}
	return fmt.Sprintf("…(%d characters)\n%s", len(characters), string(characters[len(characters)-maxLogCharacters:]))
}
