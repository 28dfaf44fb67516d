package mockdriver_test

import (
	"strings"
	"testing"

	"example.com/mockdriver"
)

func TestFailureReportsTheCallsOfThisTestOnce(t *testing.T) {
	passed := record(t, func(t testing.TB) {
		driver := mockdriver.Reuse(t, threeZones...)
		driver.Call(t, "csi.v1.Identity/GetPluginInfo", "{}")
	})
	failed := record(t, func(t testing.TB) {
		driver := mockdriver.Reuse(t, threeZones...)
		defer driver.Conn.Close()
		driver.Attach(t, "i-b", "vol-unrelated")
		driver.Call(t, "csi.v1.Identity/Probe", "{}")
		driver.SetSlots(t, "t", 1)
		publish(t, driver, "vol-shared", "i-a")
	})

	equal(t, passed.output, "")
	failed.expectFailure(
		"timeline of volume vol-shared", "vol-shared on i-a -> RESOURCE_EXHAUSTED", "SINGLE_NODE_WRITER",
		"calls of mockdriver:", "Probe -> OK")
	equal(t, strings.Count(failed.output, "RESOURCE_EXHAUSTED"), 1)
	failed.expectNoOutput("vol-unrelated", "GetPluginInfo", "log of mockdriver")
}

func TestConnectedFailureReportsOnlyItsOwnVolume(t *testing.T) {
	server := mockdriver.Reuse(t, threeZones...)
	failed := record(t, func(t testing.TB) {
		driver := mockdriver.ConnectStrict(t, server.Endpoint)
		driver.Attach(t, "i-a", "vol-own")
		driver.AddFault(t, "DeleteVolume", mockdriver.Fields{"code": "INTERNAL"})
		server.Attach(t, "i-b", "vol-other")
	})

	failed.expectFailure("never fired", "added at report_test.go:", "timeline of volume vol-own")
	failed.expectNoOutput("vol-other", "other tests")
}

func TestConnectedFailureLabelsVolumesThatItHasNotNamed(t *testing.T) {
	server := mockdriver.Reuse(t, threeZones...)
	record(t, func(t testing.TB) {
		mockdriver.Connect(t, server.Endpoint)
		server.Attach(t, "i-b", "vol-other")
		t.Fatal("failed")
	}).expectFailure("possibly from other tests", "timeline of volume vol-other")
}

func TestFailureReportsTheVolumeThatAnAssertionNames(t *testing.T) {
	failed := record(t, func(t testing.TB) {
		driver := mockdriver.Reuse(t, threeZones...)
		publish(t, driver, "vol-shared", "i-a")
		driver.Attach(t, "i-b", "vol-unrelated")
		driver.ExpectNoLeaks(t, nil)
	})

	failed.expectFailure("ExpectNoLeaks", "timeline of volume vol-shared")
	failed.expectNoOutput("vol-unrelated")
}

func TestFailureWithoutSuspectsReportsTheLatestVolumes(t *testing.T) {
	failed := record(t, func(t testing.TB) {
		driver := mockdriver.Reuse(t, threeZones...)
		for _, disk := range []string{"d1", "d2", "d3", "d4"} {
			driver.Attach(t, "i-a", disk)
		}
		t.Fatal("failed")
	})

	failed.expectFailure("timeline of volume d4", "timeline of volume d3", "timeline of volume d2")
	failed.expectNoOutput("volume d1", "timeline of node")
}
