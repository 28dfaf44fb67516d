package mockdriver

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Reset restores the scenario's initial state, for the given parts or for all of them. The parts
// are "cloud", "driver", "faults", "journal" and "clock".
func (driver *Driver) Reset(t testing.TB, parts ...string) {
	t.Helper()
	driver.control(t, "State/Reset", Fields{"parts": parts})
}

// LoadScenario loads a scenario, replacing all state without restarting the server.
//
// The scenario is YAML if it has several lines or starts with "{" or "scenario:". It is a path if
// it contains a slash or ends in .yaml, .yml or .json. Any other string is a built-in name.
func (driver *Driver) LoadScenario(t testing.TB, scenario string) {
	t.Helper()
	requireValue(t, "scenario", scenario)
	request := Fields{"name": scenario}
	switch start := strings.TrimSpace(scenario); {
	case strings.Contains(scenario, "\n"), strings.HasPrefix(start, "{"), strings.HasPrefix(start, "scenario:"):
		request = Fields{"yaml": scenario}
	case strings.Contains(scenario, "/"), slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(scenario)):
		dependOn(t, scenario)
		content, err := os.ReadFile(scenario)
		check(t, err)
		request = Fields{"yaml": string(content)}
		// The server gets only the content, so its messages cannot name the file.
		t.Logf("loading the scenario %s", scenario)
	}
	unfired := driver.checkFaults(t).Warnings
	driver.control(t, "State/LoadScenario", request)
	// The check at the end of the test omits the faults of a replaced scenario.
	kept := driver.checkFaults(t).Warnings
	notify(t, slices.DeleteFunc(unfired, func(warning string) bool { return slices.Contains(kept, warning) }))
}
