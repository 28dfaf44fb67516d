package mockdriver

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

const (
	// maxIdle is the number of idle servers that are kept for reuse.
	maxIdle = 8
	// markerSnapshot detects a change of scenario, because loading one deletes all state snapshots.
	markerSnapshot = "as lent to a test"
)

// pooledServer is a server that tests use in turn.
type pooledServer struct {
	*server
	key      string // see poolKey
	scenario string // the YAML of the scenario that it started with
}

// pool holds the idle servers, least recently used first.
var pool struct {
	sync.Mutex
	idle []*pooledServer
}

// Reuse is like Start, but borrows an idle server that was started with the same flags, and resets
// it to its scenario. It starts a server only if none is idle, so parallel tests never share one.
//
// The server returns to the pool when the test ends, and stops when the test binary exits. Stop
// every client of Driver.Endpoint before the test ends, or its calls will reach the next test.
func Reuse(t testing.TB, options ...string) *Driver {
	t.Helper()
	if explored := exploredServer(t, options); explored != nil {
		return explored.lend(t)
	}
	borrowed, err := borrow(options)
	check(t, err)
	t.Cleanup(borrowed.giveBack)
	return borrowed.lend(t)
}

func borrow(options []string) (*pooledServer, error) {
	key := poolKey(options)
	for idle := takeIdle(key); idle != nil; idle = takeIdle(key) {
		if idle.reset() == nil {
			return idle, nil
		}
		idle.stop() // It has exited or cannot be reset.
	}
	started, err := startServer(options)
	if err != nil {
		return nil, err
	}
	var scenario struct{ YAML string }
	if err = started.control("State/GetScenario", Fields{}, &scenario); err == nil {
		err = started.control("State/SaveSnapshot", Fields{"name": markerSnapshot}, nil)
	}
	if err != nil {
		started.stop()
		return nil, fmt.Errorf("a reused server needs the control API on its CSI endpoint: %w", err)
	}
	return &pooledServer{server: started, key: key, scenario: scenario.YAML}, nil
}

// poolKey describes everything that a server reads at startup.
func poolKey(options []string) string {
	program, _ := findProgram() // startServer reports the error
	directory, _ := os.Getwd()
	scenario := os.Getenv(settingPrefix + "SCENARIO")
	for index, option := range options {
		if value, found := strings.CutPrefix(option, "--scenario="); found {
			scenario = value
		} else if index > 0 && options[index-1] == "--scenario" {
			scenario = option
		}
	}
	content, _ := os.ReadFile(scenario) // A built-in scenario is not a file.
	return fmt.Sprintf("%q %q %q %q %q", program, directory, options, settings(os.Environ()), content)
}

func takeIdle(key string) *pooledServer {
	pool.Lock()
	defer pool.Unlock()
	for index := len(pool.idle) - 1; index >= 0; index-- {
		if idle := pool.idle[index]; idle.key == key {
			pool.idle = slices.Delete(pool.idle, index, index+1)
			return idle
		}
	}
	return nil
}

// giveBack clears the faults, which releases any held calls, and returns the server to the pool.
func (pooled *pooledServer) giveBack() {
	if pooled.control("Faults/ClearFaults", Fields{}, nil) != nil {
		pooled.stop()
	} else if evicted := addIdle(pooled); evicted != nil {
		evicted.stop()
	}
}

func addIdle(pooled *pooledServer) (evicted *pooledServer) {
	pool.Lock()
	defer pool.Unlock()
	pool.idle = append(pool.idle, pooled)
	if len(pool.idle) > maxIdle {
		evicted, pool.idle = pool.idle[0], pool.idle[1:]
	}
	return evicted
}

// reset removes every trace of the previous test.
func (pooled *pooledServer) reset() error {
	if err := pooled.control("State/Reset", Fields{}, nil); err != nil {
		return err
	}
	if err := pooled.restoreScenario(); err != nil {
		return err
	}
	if err := pooled.control("Faults/CheckFaults", Fields{"forget": true}, nil); err != nil {
		return err
	}
	var calls struct{ Count string }
	if err := pooled.control("Journal/CountCalls", Fields{}, &calls); err != nil {
		return err
	}
	if calls.Count != "0" {
		return errors.New("a client of the previous test is still calling")
	}
	return pooled.clearLog()
}

// restoreScenario deletes the previous test's state snapshots, and undoes its LoadScenario.
func (pooled *pooledServer) restoreScenario() error {
	var listed struct{ Snapshots []struct{ Name string } }
	if err := pooled.control("State/ListSnapshots", Fields{}, &listed); err != nil {
		return err
	}
	if len(listed.Snapshots) == 1 && listed.Snapshots[0].Name == markerSnapshot {
		return nil
	}
	if err := pooled.control("State/LoadScenario", Fields{"yaml": pooled.scenario}, nil); err != nil {
		return err
	}
	return pooled.control("State/SaveSnapshot", Fields{"name": markerSnapshot}, nil)
}
