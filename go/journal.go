package mockdriver

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
)

// Call is a CSI call from the journal.
type Call struct {
	// Sequence is the position in arrival order.
	Sequence int64     `json:"sequence,string"`
	Start    time.Time `json:"start"`
	RPC      string    `json:"rpc"`
	// NodeID is the node that served a Node RPC.
	NodeID string `json:"node_id"`
	// Request and Response have the field names of csi.proto. Numbers are float64, and secrets are
	// redacted.
	Request  map[string]any `json:"request"`
	Response map[string]any `json:"response"`
	// Code is the name of the status code, such as "NOT_FOUND", or "RUNNING" for a call in flight.
	Code    string `json:"code"`
	Message string `json:"message"`
	// TimedOut is true if the client saw DEADLINE_EXCEEDED instead of Code.
	TimedOut bool `json:"timed_out"`
	// Faults holds the names of the faults that fired.
	Faults []string `json:"faults"`
	// Violations describes the call's spec violations, and Warnings its other problems.
	Violations []string `json:"notes"`
	Warnings   []string `json:"warnings"`
}

// Event is an entry of a timeline.
type Event struct {
	// Kind is "call" for a CSI call, "fault" for a change to faults or barriers, and "change" for
	// an out-of-band change.
	Kind string    `json:"kind"`
	Time time.Time `json:"time"`
	// RPC is the CSI RPC or the control API RPC.
	RPC string `json:"rpc"`
	// Summary has the arguments and the outcome, on one line.
	Summary  string `json:"summary"`
	VolumeID string `json:"volume_id"`
	NodeID   string `json:"node_id"`
	// Call is nil unless Kind is "call".
	Call *Call `json:"call"`
}

// String returns the RPC and the summary.
func (event Event) String() string {
	return strings.TrimSpace(event.RPC + " " + event.Summary)
}

// Calls returns the calls that match an RPC name or glob pattern and the conditions, which may be
// nil, oldest first. It fails the test if the journal has lost calls that might match, or if they
// exceed 3 MiB.
func (driver *Driver) Calls(t testing.TB, rpc string, conditions Fields) []Call {
	t.Helper()
	request := Fields{"filter": driver.filter(t, rpc, conditions), "limit": math.MaxInt32}
	response := driver.control(t, "Journal/ListCalls", request)
	calls := decode[[]Call](t, response["calls"])
	if response["incomplete"] != "" {
		t.Fatalf("the list of calls is incomplete: %s", response["incomplete"])
	}
	if total := number(t, response["total"]); total > int64(len(calls)) {
		t.Fatalf("only %d of %d calls fit in a response; add conditions, such as after", len(calls), total)
	}
	return calls
}

// Timeline returns the calls, fault changes and out-of-band changes of a volume or a node, oldest
// first. The conditions, which may be nil, are "volume_id", "node_id", "after", "limit" and
// "polling". Missing events cause a warning, unless "limit" excludes them.
func (driver *Driver) Timeline(t testing.TB, conditions Fields) []Event {
	t.Helper()
	response := driver.control(t, "Diagnostics/GetTimeline", driver.sinceBegin(t, conditions))
	events := decode[[]Event](t, response["events"])
	if response["incomplete"] != "" {
		driver.warn(t, fmt.Sprintf("the timeline is incomplete: %s", response["incomplete"]))
	}
	if total := number(t, response["total"]); total > int64(len(events)) && conditions["limit"] == nil {
		driver.warn(t, fmt.Sprintf("the timeline has only the newest %d of %d events", len(events), total))
	}
	return events
}
