package mockdriver

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
)

// maxIdle is the number of idle servers that are kept for reuse.
const maxIdle = 8

// pooledServer is a server that tests use in turn.
type pooledServer struct {
	*server
	key      string // see poolKey
	lastCall int64  // the sequence number of the newest call when the previous test ended
}

// pool holds the idle servers, least recently used first.
var pool struct {
	sync.Mutex
	idle []*pooledServer
}

// usedStateFiles is the set of --state files from which a new server would inherit a test's cloud.
var usedStateFiles sync.Map

// Reuse is like Start, but borrows an idle server that was started with the same flags, and resets
// it to its scenario. It starts a server only if none is idle, so parallel tests never share one.
//
// The server returns to the pool when the test ends, and stops when the test binary exits. Stop
// every client of Driver.Endpoint before the test ends, or its calls will reach the next test.
func Reuse(t testing.TB, options ...string) *Driver {
	t.Helper()
	return reuse(t, options).checkScenario(t)
}

func reuse(t testing.TB, options []string) *Driver {
	t.Helper()
	if driver := exploredDriver(t, options); driver != nil {
		return driver
	}
	borrowed, err := borrow(options)
	check(t, err)
	t.Cleanup(borrowed.giveBack)
	dependOn(t, borrowed.scenarioPath)
	return borrowed.lend(t)
}

func borrow(options []string) (*pooledServer, error) {
	key := poolKey(options)
	for idle := takeIdle(key); idle != nil; idle = takeIdle(key) {
		if idle.reset() == nil {
			return idle, nil
		}
		idle.stop() // It has exited, or the previous test still uses it.
	}
	started, err := startServer(options)
	if err != nil {
		return nil, err
	}
	if err := started.control("State/GetServer", Fields{}, nil); err != nil {
		started.stop()
		return nil, fmt.Errorf("a reused server needs the control API on its CSI endpoint: %w", err)
	}
	pooled := &pooledServer{server: started, key: key}
	if stateFile := absolute(optionValue(options, "state")); stateFile != "" {
		if _, used := usedStateFiles.LoadOrStore(stateFile, true); used {
			if err := pooled.reset(); err != nil {
				pooled.stop()
				return nil, err
			}
		}
	}
	return pooled, nil
}

// poolKey describes everything that a server reads at startup.
func poolKey(options []string) string {
	program, _ := findProgram() // startServer reports the error
	directory, _ := os.Getwd()
	content, _ := os.ReadFile(optionValue(options, "scenario")) // A built-in scenario is not a file.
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
	var err error
	if pooled.lastCall, err = pooled.lastSequence(); err == nil {
		err = pooled.control("Faults/ClearFaults", Fields{}, nil)
	}
	if err != nil {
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
	err := pooled.control("State/Reset", Fields{"next_test": Fields{"last_sequence": pooled.lastCall}}, nil)
	pooled.logStart = pooled.logSize()
	return err
}
