// These tests run against a started or a connected driver. cases.py has the same in Python.
package orchestrator

import (
	"io"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/mockdriver"
)

type fields = mockdriver.Fields

var control = os.Getenv("E2E_CONTROL")

// app calls a method of the test's app in apps.py.
func app(t *testing.T, method, argument string) string {
	t.Helper()
	url := os.Getenv("E2E_APPS") + "/go-" + path.Base(t.Name()) + "/" + method
	response, err := http.Post(url, "text/plain", strings.NewReader(argument))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	result, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(result)
}

func driverAndVolume(t *testing.T) (*mockdriver.Driver, fields) {
	if control != "" {
		return mockdriver.ConnectStrict(t, control), fields{"volume_id": app(t, "create", "")}
	}
	driver := mockdriver.StartStrict(t, "--scenario", "scenario.yaml")
	return driver, fields{"volume_id": app(t, "create", driver.Endpoint)}
}

func TestPortable(t *testing.T) {
	const publish, unpublish = "ControllerPublishVolume", "ControllerUnpublishVolume"

	t.Run("eni", func(t *testing.T) {
		driver, volume := driverAndVolume(t)
		node := driver.Instance(t, "node-b")
		driver.Attach(t, "node-b", "by-hand")
		driver.AddNetworkInterfaces(t, "node-b", *node.Slots-node.SlotUsers-1)
		app(t, "start", "node-b")
		driver.WaitForCallsWithin(t, publish, fields{"request": volume, "code": "RESOURCE_EXHAUSTED"}, 1, time.Minute)
	})
	t.Run("restart", func(t *testing.T) {
		driver, volume := driverAndVolume(t)
		held := driver.Hold(t, publish, fields{"request": volume, "when": "after"})
		app(t, "start", "node-a")
		held.WaitForWithin(t, 1, time.Minute)
		if control != "" {
			app(t, "restart_controller", "")
		} else { // The module does not restart processes.
			driver.Call(t, "mockdriver.control.v1.State/RestartDriver", "{}")
		}
		held.Remove(t)
		driver.WaitForCallsWithin(t, publish, fields{"request": volume, "code": "OK"}, 1, time.Minute)
		app(t, "ready", "")
		driver.VerifyRules(t, fields{"preset": "kubernetes"})
	})
	t.Run("twice", func(t *testing.T) {
		driver, volume := driverAndVolume(t)
		driver.AddFault(t, publish, fields{"request": volume, "code": "UNAVAILABLE", "times": 2})
		app(t, "start", "node-a")
		app(t, "ready", "")
		driver.ExpectCalls(t, publish, fields{"request": volume, "code": "UNAVAILABLE"}, mockdriver.Exactly(2))
	})
	t.Run("held", func(t *testing.T) {
		driver, volume := driverAndVolume(t)
		app(t, "start", "node-a")
		app(t, "ready", "")
		held := driver.Hold(t, unpublish, fields{"request": volume})
		app(t, "stop", "")
		held.WaitForWithin(t, 1, time.Minute)
		if nodes := driver.Disk(t, volume["volume_id"].(string)).Instances; !slices.Equal(nodes, []string{"node-a"}) {
			t.Errorf("the volume is attached to %v, want node-a", nodes)
		}
		held.Remove(t)
		driver.WaitForCallsWithin(t, unpublish, fields{"request": volume, "code": "OK"}, 1, time.Minute)
	})
}
