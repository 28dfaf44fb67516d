// test_fixture_helpers.py adds this file to docs/fixtures/go and checks the outcome of each subtest.
package orchestrator

import (
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"example.com/mockdriver"
)

type fields = mockdriver.Fields

func TestHelpers(t *testing.T) {
	const rpc = "ControllerPublishVolume"
	driver := mockdriver.Start(t, "--scenario", "three-zones", "--journal-size", "5")
	controller := csi.NewControllerClient(driver.Conn)
	reset := func(t *testing.T) { driver.Call(t, "mockdriver.control.v1.State/Reset", "{}") }
	publish := func(t *testing.T) {
		if err := Publish(t.Context(), controller, "vol-shared", "i-a"); err != nil {
			t.Fatal(err)
		}
	}
	probe := func(t *testing.T, times int) {
		for range times {
			driver.Call(t, "csi.v1.Identity/Probe", "{}")
		}
	}
	run := func(name string, test func(t *testing.T)) {
		reset(t)
		driver.Call(t, "mockdriver.control.v1.Faults/CheckFaults", `{"forget": true}`)
		t.Run(name, test)
	}
	never := mockdriver.Never()

	run("correct", func(t *testing.T) {
		fault := driver.AddFault(t, rpc, fields{
			"code": codes.Unavailable, "calls": 1, "delay": time.Millisecond,
			"request": fields{"volume_id": "vol-shared", "readonly": false},
		})
		driver.AddFault(t, "attach", fields{"delay": "1ms"})
		driver.AddFault(t, "Probe", fields{"reply": fields{"ready": false}})
		publish(t)
		probe(t, 1)
		if acted := fault.Acted(t); acted != 1 {
			t.Error(acted)
		}
		driver.WaitForCalls(t, rpc, nil, 2)
		driver.ExpectCalls(t, rpc, fields{"code": codes.OK}, mockdriver.AtMost(1))
		driver.ExpectOrder(t, fields{"rpc": rpc}, fields{"rpc": "Probe"})
		driver.VerifyRules(t, nil)
		driver.ExpectNoLeaks(t, fields{"after": driver.Mark(t), "timeout": time.Second})
	})
	run("empty", func(t *testing.T) { driver.ExpectCalls(t, rpc, nil, mockdriver.AtLeast(1)) })
	run("order", func(t *testing.T) {
		publish(t)
		probe(t, 1)
		driver.ExpectOrder(t, fields{"rpc": "Probe"}, fields{"rpc": rpc})
	})
	run("blank", func(t *testing.T) { driver.ExpectCalls(t, rpc, fields{"node_id": ""}, never) })
	run("repeated", func(t *testing.T) { driver.ExpectCalls(t, rpc, fields{"rpc": "Probe"}, never) })
	run("two_spellings", func(t *testing.T) {
		driver.ExpectCalls(t, rpc, fields{"node_id": "i-a", "nodeId": "i-b"}, never)
	})
	run("contradiction", func(t *testing.T) {
		driver.ExpectCalls(t, rpc, fields{"node_id": "i-a", "request": fields{"node_id": "i-b"}}, never)
	})
	run("unknown_field", func(t *testing.T) { driver.ExpectCalls(t, rpc, fields{"node": "i-a"}, never) })
	run("unknown_rpc", func(t *testing.T) { driver.WaitForCalls(t, "Prob", nil, 1) })
	run("misspelled", func(t *testing.T) { driver.ExpectCalls(t, rpc, fields{"node_id": "i-aa"}, never) })
	run("misspelled_strict", func(t *testing.T) {
		t.Setenv("MOCKDRIVER_STRICT", "1")
		driver.ExpectCalls(t, rpc, fields{"node_id": "i-aa"}, never)
	})
	run("overflow", func(t *testing.T) {
		publish(t)
		probe(t, 5)
		driver.ExpectCalls(t, rpc, nil, never)
	})
	run("reset", func(t *testing.T) {
		probe(t, 1)
		mark := driver.Mark(t)
		publish(t)
		reset(t)
		driver.ExpectCalls(t, rpc, fields{"after": mark}, never)
	})
	run("invalid_fault", func(t *testing.T) { driver.AddFault(t, rpc, fields{"code": "BUSY"}) })
	run("unfired", func(t *testing.T) { driver.AddFault(t, rpc, fields{"code": "ABORTED"}).Remove(t) })
	run("unfired_strict", func(t *testing.T) {
		mockdriver.StartStrict(t).Hold(t, rpc, nil)
	})
	run("nothing_held", func(t *testing.T) { driver.Hold(t, rpc, nil).Release(t) })
	run("barrier_reset", func(t *testing.T) {
		barrier := driver.Hold(t, rpc, nil)
		reset(t)
		barrier.WaitFor(t, 1)
	})
	run("violation", func(t *testing.T) {
		publish(t)
		_, _ = controller.DeleteVolume(t.Context(), &csi.DeleteVolumeRequest{})
		driver.VerifyRules(t, nil)
	})
	run("optional_check", func(t *testing.T) {
		request := &csi.ControllerGetNodeInfoRequest{NodeId: "i-a"}
		if _, err := controller.ControllerGetNodeInfo(t.Context(), request); err != nil {
			t.Fatal(err)
		}
		driver.VerifyRules(t, fields{"enable": []string{"all"}})
	})
	run("no_calls", func(t *testing.T) { driver.VerifyRules(t, nil) })
	run("leak", func(t *testing.T) {
		publish(t)
		driver.ExpectNoLeaks(t, nil)
	})
}
