package mockdriver_test

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"

	"example.com/mockdriver"
)

// observe returns the state that a test can see, including the endpoint.
func observe(t testing.TB, driver *mockdriver.Driver) []any {
	snapshots, _ := control(t, driver, "State/ListSnapshots", "{}")["snapshots"].([]any)
	return []any{
		control(t, driver, "State/GetServer", "{}"),
		control(t, driver, "State/ExportScenario", "{}"),
		control(t, driver, "Clock/GetClock", "{}")["stopped"],
		control(t, driver, "Faults/CheckFaults", "{}"),
		len(snapshots),
		driver.Calls(t, "*", nil),
	}
}

// probeFromAnotherClient starts a call that outlives the test's own connection.
func probeFromAnotherClient(t *testing.T, endpoint string) <-chan error {
	connection, err := grpc.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	equal(t, err, nil)
	t.Cleanup(func() { connection.Close() })
	result := make(chan error, 1)
	go func() {
		result <- connection.Invoke(context.Background(), "/csi.v1.Identity/Probe", &emptypb.Empty{}, &emptypb.Empty{})
	}()
	return result
}

func TestReusedServerHasNoTraceOfThePreviousTest(t *testing.T) {
	options := []string{"--scenario=kep-6011-example", "--capability", "GET_CAPACITY=off"}
	var initial []any
	t.Run("first", func(t *testing.T) { initial = observe(t, mockdriver.Reuse(t, options...)) })

	for name, change := range map[string]func(testing.TB, *mockdriver.Driver){
		"cloud":      func(t testing.TB, d *mockdriver.Driver) { d.RemoveInstance(t, "i-worker-1") },
		"call":       func(t testing.TB, d *mockdriver.Driver) { d.Call(t, "csi.v1.Identity/Probe", "{}") },
		"scenario":   func(t testing.TB, d *mockdriver.Driver) { d.LoadScenario(t, "three-zones") },
		"clock":      func(t testing.TB, d *mockdriver.Driver) { control(t, d, "Clock/StopClock", "{}") },
		"snapshot":   func(t testing.TB, d *mockdriver.Driver) { control(t, d, "State/SaveSnapshot", `{"name": "s"}`) },
		"connection": func(_ testing.TB, d *mockdriver.Driver) { d.Conn.Close() },
		"fault": func(t testing.TB, d *mockdriver.Driver) {
			control(t, d, "Faults/CreateFault", `{"fault": {"rpc": "Probe", "code": "ABORTED"}}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Run("change", func(t *testing.T) { change(t, mockdriver.Reuse(t, options...)) })
			equal(t, observe(t, mockdriver.ReuseStrict(t, options...)), initial)
		})
	}
}

func TestNodeThatTheServerAddedSurvivesAnotherTestsScenario(t *testing.T) {
	t.Run("load", func(t *testing.T) {
		control(t, mockdriver.Reuse(t, "--node", "i-own"), "State/LoadScenario", `{"name": "three-zones"}`)
	})

	equal(t, mockdriver.Reuse(t, "--node", "i-own").Instance(t, "i-own").State, "running")
}

func TestHeldCallIsReleasedWhenTheTestEnds(t *testing.T) {
	var result <-chan error
	var endpoint string
	t.Run("hold", func(inner *testing.T) {
		driver := mockdriver.Reuse(inner, threeZones...)
		barrier := driver.Hold(inner, "Probe", nil)
		endpoint, result = driver.Endpoint, probeFromAnotherClient(t, driver.Endpoint)
		barrier.WaitFor(inner, 1)
	})

	equal(t, <-result, nil)
	driver := mockdriver.Reuse(t, threeZones...)
	equal(t, driver.Endpoint, endpoint)
	driver.ExpectCalls(t, "*", nil, mockdriver.Never())
}

func TestCrashedServerIsReportedAndReplaced(t *testing.T) {
	crashed := record(t, func(t testing.TB) {
		driver := mockdriver.Reuse(t, threeZones...)
		driver.AddFault(t, "Probe", mockdriver.Fields{"exit": 3})
		driver.Call(t, "csi.v1.Identity/Probe", "{}")
	})

	crashed.expectFailure("Unavailable", "may have exited", "log of mockdriver:", "exit")
	publish(t, mockdriver.Reuse(t, threeZones...), "vol-shared", "i-a")
}

func TestStrictModeEndsWithItsTest(t *testing.T) {
	strict := record(t, func(t testing.TB) { mockdriver.ReuseStrict(t, threeZones...).Hold(t, "Probe", nil) })
	lenient := record(t, func(t testing.TB) { mockdriver.Reuse(t, threeZones...).Hold(t, "Probe", nil) })

	strict.expectFailure("never fired")
	equal(t, lenient.failed, false)
}

func TestChangedScenarioFileIsNotReused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "scenario.yaml")

	for _, instance := range []string{"i-1", "i-2"} {
		t.Run(instance, func(t *testing.T) {
			driver := mockdriver.Reuse(t, "--scenario", writeScenario(t, path, instance))
			equal(t, driver.Instance(t, instance).ID, instance)
		})
	}
}

func TestParallelTestsNeverShareAServer(t *testing.T) {
	var inUse sync.Map
	for number := 0; number < 20; number++ {
		t.Run(fmt.Sprint(number), func(t *testing.T) {
			t.Parallel()
			driver := mockdriver.ReuseStrict(t, threeZones...)
			_, shared := inUse.LoadOrStore(driver.Endpoint, true)
			defer inUse.Delete(driver.Endpoint)

			driver.AddDisk(t, mockdriver.Disk{ID: "mine", Zone: "eu-1a"})
			publish(t, driver, "mine", "i-a")

			equal(t, shared, false)
			driver.ExpectCalls(t, "*", nil, mockdriver.Exactly(1))
		})
	}
}

// BenchmarkTest measures a whole test that makes one change, including its cleanup.
func BenchmarkTest(b *testing.B) {
	for name, get := range map[string]func(testing.TB, ...string) *mockdriver.Driver{
		"Start": mockdriver.Start,
		"Reuse": mockdriver.Reuse,
	} {
		b.Run(name, func(b *testing.B) {
			record(b, func(t testing.TB) { get(t) }) // The first test always starts a server.
			b.ResetTimer()
			for round := 0; round < b.N; round++ {
				test := record(b, func(t testing.TB) { get(t).Attach(t, "i-worker-1", "vol-by-hand") })
				if test.failed {
					b.Fatal(test.output)
				}
			}
		})
	}
}
