package mockdriver

import (
	"maps"
	"testing"
)

// Snapshot is a disk snapshot of the simulated cloud. Its ID is the CSI snapshot ID.
type Snapshot struct {
	ID string `json:"id"`
	// Disk is the ID of the source disk, which may no longer exist.
	Disk string `json:"disk"`
	// WaitsFor is empty if the snapshot is ready to use, and otherwise a value such as "held".
	WaitsFor string `json:"waits_for"`
}

// Snapshots returns all disk snapshots.
func (driver *Driver) Snapshots(t testing.TB) []Snapshot {
	t.Helper()
	return list[Snapshot](t, driver, "Cloud/ListDiskSnapshots", "snapshots", Fields{})
}

// SetTransitions sets how long each later "snapshot", "attach" or "detach" takes, until the test
// ends. The values are like "immediately", "held", "after 2s" and "after 3 reads".
func (driver *Driver) SetTransitions(t testing.TB, transitions Fields) {
	t.Helper()
	if session := driver.session(); session != nil && len(session.Repeatable) > 0 {
		// The earlier value may be another test's, so the server restores the right one in the end.
		// That takes a new session, because the driver's can outlast this test.
		check(t, sessionFor(t, driver.Endpoint).control("State/OverrideTransitions", encode(t, transitions), nil))
		return
	}
	earlier := driver.control(t, "Cloud/GetTransitions", Fields{})
	maps.DeleteFunc(earlier, func(name string, _ any) bool { return transitions[name] == nil })
	driver.control(t, "Cloud/SetTransitions", encode(t, transitions))
	if current := driver.loan(); current != nil {
		// This fails if a fault has made the server exit.
		t.Cleanup(func() { _ = current.server.control("Cloud/SetTransitions", earlier, nil) })
	}
}

// ReleaseTransitions completes the held transitions, which makes a held snapshot ready to use. The
// conditions, which may be nil, are "disk" and "instance". It fails the test if none is held.
func (driver *Driver) ReleaseTransitions(t testing.TB, conditions Fields) {
	t.Helper()
	if number(t, driver.control(t, "Cloud/Release", encode(t, conditions))["released"]) == 0 {
		t.Fatal("no matching transition is held; wait for the call that starts it")
	}
}
