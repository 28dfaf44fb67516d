package mockdriver

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
)

var (
	faultChecks    sync.Map // *Driver to *faultCheck, while the test that owns the driver runs
	reportedFaults sync.Map // the set of faultKeys; a Driver literal can have several owners in turn
)

// faultCheck decides which test warns about a fault that has not fired.
//
// The test that got the driver owns it, and warns when it ends. A subtest warns only about a fault
// that it added and that is already removed, because the owner can still fire the others. A test
// that called BeginTest warns about all the faults that it added, and removes them.
type faultCheck struct {
	owner string // the name of the test

	mutex     sync.Mutex
	added     map[string][]string // the names of faults, by the running test that added them
	begun     map[string]bool     // the running tests that have called BeginTest
	postponed map[string]bool     // the names of unfired faults that subtests left to the owner

	lines sync.Map // the user's line that added each fault, by name
}

type faultKey struct {
	driver   *Driver
	identity string
}

// checkedFaults is a response of CheckFaults.
type checkedFaults struct {
	Warnings []string
	Unfired  []unfiredFault // in the same order
}

type unfiredFault struct {
	Number, Name string
	Removed      bool
}

// checkFaultsAtEnd makes the test the driver's owner, unless it has one.
func (driver *Driver) checkFaultsAtEnd(t testing.TB) {
	t.Helper()
	if driver.faultCheck() != nil {
		return
	}
	state := &faultCheck{
		owner: t.Name(), added: map[string][]string{}, begun: map[string]bool{}, postponed: map[string]bool{},
	}
	if _, owned := faultChecks.LoadOrStore(driver, state); owned {
		return
	}
	t.Cleanup(func() {
		t.Helper()
		defer faultChecks.Delete(driver)
		if !t.Failed() {
			driver.reportUnfired(t, driver.checkFaults(t), func(unfiredFault) bool { return true })
		}
	})
}

// checkOwnFaultsAtEnd makes a test check and remove the faults that it and its subtests add.
func (driver *Driver) checkOwnFaultsAtEnd(t testing.TB) {
	t.Helper()
	state, test := driver.faultCheck(), t.Name()
	if state == nil || !state.begin(test) {
		return
	}
	t.Cleanup(func() {
		t.Helper()
		names := state.end(test)
		if len(names) == 0 {
			return
		}
		for _, name := range names {
			// This fails if the test has removed the fault, or if the server has exited.
			_ = driver.loan().server.control("Faults/DeleteFault", Fields{"name": name}, nil)
		}
		driver.reportUnfired(t, driver.checkFaults(t), func(fault unfiredFault) bool {
			return slices.Contains(names, fault.Name)
		})
	})
}

// trackFaults observes a successful RPC, so that faults from Call are treated like those of AddFault.
func (driver *Driver) trackFaults(t testing.TB, method, request string, response map[string]any) {
	t.Helper()
	state := driver.faultCheck()
	switch {
	case state == nil:
	case method == controlPackage+"Faults/CreateFault":
		state.lines.Store(fmt.Sprint(response["name"]), usersLine())
		if isFirst := state.add(t.Name(), fmt.Sprint(response["name"])); isFirst {
			t.Cleanup(func() { t.Helper(); driver.endSubtest(t, state) })
		}
	case method == controlPackage+"Faults/CheckFaults":
		// After "forget", the owner could no longer find the faults that subtests left to it.
		var options struct{ Forget bool }
		if json.Unmarshal([]byte(request), &options) == nil && options.Forget {
			driver.reportUnfired(t, decode[checkedFaults](t, response), state.isPostponed)
		}
	}
}

func (driver *Driver) endSubtest(t testing.TB, state *faultCheck) {
	t.Helper()
	names := state.end(t.Name())
	driver.reportUnfired(t, driver.checkFaults(t), func(fault unfiredFault) bool {
		if !slices.Contains(names, fault.Name) {
			return false
		}
		state.postpone(fault.Name)
		return fault.Removed || endedEarly(t)
	})
}

// reportUnfired warns about the selected faults, unless another test has dealt with them.
func (driver *Driver) reportUnfired(t testing.TB, checked checkedFaults, selects func(unfiredFault) bool) {
	t.Helper()
	var warnings []string
	for index, warning := range checked.Warnings {
		fault := unfiredFault{Number: warning} // A Driver literal's server may be older than 0.4.0.
		if index < len(checked.Unfired) {
			fault = checked.Unfired[index]
		}
		if selects(fault) {
			// A restarted server numbers its faults from 1 again.
			if _, seen := reportedFaults.LoadOrStore(faultKey{driver, fault.Number + " " + fault.Name}, true); !seen {
				reportedFaults.Store(faultKey{driver, warning}, true)
				warnings = append(warnings, warning+driver.addedAt(fault.Name))
			}
		}
	}
	if !endedEarly(t) {
		driver.warn(t, warnings...)
	} else if !t.Failed() {
		notify(t, warnings) // A skip cannot fail, but a fault may be from a test that has passed.
	}
}

// addedAt returns the end of a fault's warning. Ginkgo cannot locate a failure in a cleanup.
func (driver *Driver) addedAt(fault string) string {
	if state := driver.faultCheck(); state != nil {
		if line, found := state.lines.Load(fault); found {
			return fmt.Sprintf(" (added at %s)", line)
		}
	}
	return ""
}

// usersLine returns the file and line of the innermost caller outside this module.
func usersLine() string {
	_, own, _, _ := runtime.Caller(0)
	for depth := 1; ; depth++ {
		_, file, line, _ := runtime.Caller(depth)
		if filepath.Dir(file) != filepath.Dir(own) || strings.HasSuffix(file, "_test.go") {
			return fmt.Sprintf("%s:%d", filepath.Base(file), line)
		}
	}
}

// endedEarly reports whether a test may have had no chance to trigger its faults.
func endedEarly(t testing.TB) bool { return t.Failed() || t.Skipped() }

// checkFaults does not fail if the server does not respond. A fault can make it exit.
func (driver *Driver) checkFaults(t testing.TB) (checked checkedFaults) {
	var err error
	switch current := driver.loan(); {
	case current == nil:
		err = invoke(housekeepingTimeout, driver.Conn, &sync.Map{}, controlPackage+"Faults/CheckFaults", "{}", &checked)
	case current.server.explored:
		// The fault that explore injects may never fire, or may keep the test's own from firing.
	default:
		if current.server.control("Faults/CheckFaults", Fields{}, &checked) != nil && current.server.session == nil {
			checked.Warnings, err = driver.unfiredAtExit(filepath.Dir(current.server.logPath))
		}
	}
	if err != nil {
		notify(t, []string{"the faults were not checked: " + err.Error()})
	}
	return checked
}

// unfiredAtExit returns the warnings that a server has left in its --evidence-dir, except those
// that a test has dealt with. See mockdriver/state/evidence.py.
func (driver *Driver) unfiredAtExit(directory string) ([]string, error) {
	var left struct{ Warnings []string }
	text, err := os.ReadFile(filepath.Join(directory, "faults"))
	if os.IsNotExist(err) { // There was no fault.
		return nil, nil
	}
	err = json.Unmarshal(text, &left)
	return slices.DeleteFunc(left.Warnings, func(warning string) bool {
		_, seen := reportedFaults.Load(faultKey{driver, warning})
		return seen
	}), err
}

func (driver *Driver) faultCheck() *faultCheck {
	found, _ := faultChecks.Load(driver)
	state, _ := found.(*faultCheck)
	return state
}

// begin returns false if the test has already begun.
func (state *faultCheck) begin(test string) bool {
	state.mutex.Lock()
	defer state.mutex.Unlock()
	isNew := !state.begun[test]
	state.begun[test] = true
	return isNew
}

// add records a fault, and reports whether it is the first of a subtest that needs its own check.
func (state *faultCheck) add(test, fault string) bool {
	state.mutex.Lock()
	defer state.mutex.Unlock()
	// The fault belongs to the innermost test that has called BeginTest, if there is one.
	for name := test; ; name = name[:strings.LastIndex(name, "/")] {
		if state.begun[name] {
			state.added[name] = append(state.added[name], fault)
			return false
		}
		if !strings.Contains(name, "/") {
			break
		}
	}
	if test == state.owner {
		return false
	}
	state.added[test] = append(state.added[test], fault)
	return len(state.added[test]) == 1
}

// end forgets a test, and returns the names of its faults.
func (state *faultCheck) end(test string) []string {
	state.mutex.Lock()
	defer state.mutex.Unlock()
	names := state.added[test]
	delete(state.added, test)
	delete(state.begun, test)
	return names
}

func (state *faultCheck) postpone(fault string) {
	state.mutex.Lock()
	defer state.mutex.Unlock()
	state.postponed[fault] = true
}

func (state *faultCheck) isPostponed(fault unfiredFault) bool {
	state.mutex.Lock()
	defer state.mutex.Unlock()
	return state.postponed[fault.Name]
}
