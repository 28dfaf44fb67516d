package mockdriver_test

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/mockdriver"
)

// fakeExplore responds to one request on MOCKDRIVER_RUN_SOCKET, and returns that request.
func fakeExplore(t *testing.T, response string) <-chan string {
	directory, err := os.MkdirTemp("", "explore-") // t.TempDir() can be too long for a socket.
	equal(t, err, nil)
	t.Cleanup(func() { os.RemoveAll(directory) })
	listener, err := net.Listen("unix", filepath.Join(directory, "run.sock"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	t.Setenv("MOCKDRIVER_RUN_SOCKET", listener.Addr().String())
	requests := make(chan string, 1)
	go func() {
		if connection, err := listener.Accept(); err == nil {
			defer connection.Close()
			line, _ := bufio.NewReader(connection).ReadString('\n')
			requests <- line
			fmt.Fprintln(connection, response)
		}
	}()
	return requests
}

func TestExploredServerKeepsItsFault(t *testing.T) {
	explored := mockdriver.Reuse(t, threeZones...)
	fault := explored.AddFault(t, "Probe", mockdriver.Fields{"delay": "1ms"})
	directory, _ := os.Getwd()

	for round, get := range []func(testing.TB, ...string) *mockdriver.Driver{mockdriver.StartStrict, mockdriver.ReuseStrict} {
		requests := fakeExplore(t, fmt.Sprintf(`{"endpoint": %q}`, explored.Endpoint))
		test := record(t, func(t testing.TB) { equal(t, get(t).Endpoint, explored.Endpoint) })

		equal(t, test.output, "")
		request := <-requests
		// With -count, an earlier run of this test has ended too.
		equal(t, strings.Contains(request, `"repeated":true,`) || round == 0, true)
		request = strings.Replace(request, `"repeated":true,`, "", 1)
		equal(t, request, fmt.Sprintf(`{"arguments":[],"directory":%q,"test":%q}`+"\n", directory, t.Name()))
	}
	explored.Call(t, "csi.v1.Identity/Probe", "{}")
	equal(t, fault.Acted(t), 1)
}

func TestExploreCanSkipFailOrIgnoreATest(t *testing.T) {
	run := func(response string) *recorder {
		fakeExplore(t, response)
		return record(t, func(t testing.TB) { mockdriver.Reuse(t, threeZones...).Instance(t, "i-a") })
	}

	skipped := run(`{"skip": "not this one"}`)
	equal(t, []any{skipped.skipped, skipped.output}, []any{true, "not this one\n"})
	run(`{"error": "100% wrong"}`).expectFailure("100% wrong")
	run("").expectFailure("no response from mockdriver explore at MOCKDRIVER_RUN_SOCKET")
	equal(t, run("{}").output, "")
}

func TestStaleExploreSocketIsIgnored(t *testing.T) {
	file := filepath.Join(t.TempDir(), "s")
	t.Setenv("MOCKDRIVER_RUN_SOCKET", file)
	mockdriver.Reuse(t, threeZones...).Instance(t, "i-a")

	equal(t, os.WriteFile(file, nil, 0o600), nil) // It refuses connections, as a dead socket does.
	mockdriver.Reuse(t, threeZones...).Instance(t, "i-a")
}

func TestAssertionsOfAnExploredSuiteCoverOnlyTheirOwnTest(t *testing.T) {
	fakeExplore(t, fmt.Sprintf(`{"endpoint": %q}`, mockdriver.Reuse(t, threeZones...).Endpoint))
	driver := mockdriver.Start(t)
	leakAndViolate := func(t testing.TB, name string) {
		driver.Call(t, "csi.v1.Controller/CreateVolume", fmt.Sprintf(`{"name": %q, "accessibility_requirements": {},
			"volume_capabilities": [{"mount": {}, "access_mode": {"mode": 1}}]}`, name))
	}
	leakAndViolate(t, "earlier")

	driver.BeginTest(t)

	driver.ExpectCalls(t, "CreateVolume", nil, mockdriver.Never())
	driver.VerifyRules(t, nil)
	driver.ExpectNoLeaks(t, nil)
	equal(t, len(driver.Timeline(t, nil)), 0)
	record(t, func(t testing.TB) { driver.ExpectOrder(t, mockdriver.Fields{"rpc": "*"}) }).expectFailure("found none")
	leakAndViolate(t, "own")
	record(t, func(t testing.TB) { driver.VerifyRules(t, nil) }).expectFailure("empty-topology: call 2")
	equal(t, len(driver.Calls(t, "CreateVolume", mockdriver.Fields{"after": -1})), 2)
}
