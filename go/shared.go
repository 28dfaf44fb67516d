package mockdriver

import (
	"fmt"
	"testing"
)

// RunTests is for a TestMain whose tests share a driver. It calls setUp, runs the tests, runs the
// cleanups that setUp registered, and returns the exit code:
//
//	func TestMain(m *testing.M) {
//		os.Exit(mockdriver.RunTests(m, func(t testing.TB) { driver = mockdriver.Start(t) }))
//	}
//
// No test runs if setUp fails or skips. Each test should call BeginTest.
func RunTests(m *testing.M, setUp func(t testing.TB)) int {
	suite, code := &suiteT{}, 0
	suite.run(func() { setUp(suite) })
	if !suite.Failed() && !suite.Skipped() {
		if code = m.Run(); code != 0 {
			suite.Fail()
		}
		suite.run(func() { check(suite, reportInputs(suite.inputs)) })
	}
	suite.cleanUp()
	if code == 0 && suite.Failed() {
		return 1
	}
	return code
}

// BeginTest prepares a shared driver, such as one from TestMain or BeforeSuite, for one test.
//
// It clears the journal, so that assertions cover only this test. When the test ends, the faults
// that it added are checked and removed. If it failed, it logs a report of its own calls.
//
// The cloud and the clock stay as they are; call Reset to restore them. Tests that run at the same
// time see each other's calls, because the journal is not cleared while another test uses it.
func (driver *Driver) BeginTest(t testing.TB) {
	t.Helper()
	current := driver.loan()
	if current == nil {
		t.Fatal("BeginTest needs a driver from Start or Reuse whose test or suite is still running")
		return
	}
	if current.server.session != nil {
		t.Fatal("BeginTest would clear the journal that other tests share; call Connect in each test instead")
	}
	dependOn(t, current.server.scenarioPath)
	start, err := current.share(t)
	check(t, err)
	t.Cleanup(func() {
		t.Helper()
		if t.Failed() {
			current.markReported()
			current.report(t, start)
		}
	})
	driver.checkOwnFaultsAtEnd(t)
}

// share counts a test as a user of the server until it ends, and returns where its report starts.
func (current *loan) share(t testing.TB) (start reportStart, err error) {
	t.Cleanup(func() {
		current.mutex.Lock()
		defer current.mutex.Unlock()
		current.sharers--
	})
	// The lock keeps a parallel test from starting before the journal is cleared.
	current.mutex.Lock()
	defer current.mutex.Unlock()
	current.sharers++
	server := current.server
	if current.sharers == 1 && !server.explored { // explore judges all calls after the run.
		err = server.control("Journal/ClearCalls", Fields{}, nil)
	} else {
		start.after, err = server.lastSequence()
		if current.sharers == 1 {
			current.begunAt = start.after
		}
	}
	if err == nil {
		err = server.control("State/FlushLog", Fields{}, nil)
	}
	start.problems, start.log = len(current.problems), server.logSize()
	return start, err
}

// sinceBegin encodes conditions, and limits them to the calls since BeginTest if that has kept the
// earlier ones in the journal.
func (driver *Driver) sinceBegin(t testing.TB, conditions Fields) Fields {
	t.Helper()
	encoded := encode(t, conditions)
	if session := driver.session(); session != nil {
		runID, isMark := session.marks.Load(fmt.Sprint(encoded["after"]))
		if isMark && driver.loan().server.hasForgotten(runID) {
			delete(encoded, "after") // It precedes all calls, and the server warns about the lost ones.
		}
	}
	if current := driver.loan(); current != nil && encoded["after"] == nil {
		current.mutex.Lock()
		defer current.mutex.Unlock()
		if current.begunAt > 0 {
			encoded["after"] = current.begunAt
		}
	}
	return encoded
}
