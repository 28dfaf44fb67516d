package mockdriver_test

import (
	"testing"

	"example.com/mockdriver"
)

func TestFailureReportsTheTimelineCallsAndLogOfThisTest(t *testing.T) {
	t.Setenv("MOCKDRIVER_CTL_OUTPUT", "json")
	passed := record(t, func(t testing.TB) {
		driver := mockdriver.Reuse(t, threeZones...)
		driver.Call(t, "csi.v1.Identity/GetPluginInfo", "{}")
	})
	failed := record(t, func(t testing.TB) {
		driver := mockdriver.Reuse(t, threeZones...)
		defer driver.Conn.Close()
		driver.Attach(t, "i-b", "vol-unrelated")
		driver.SetSlots(t, "t", 1)
		publish(t, driver, "vol-shared", "i-a")
	})

	equal(t, passed.output, "")
	failed.expectFailure(
		"timeline of volume vol-shared", "vol-shared on i-a -> RESOURCE_EXHAUSTED", "timeline of node i-a",
		"calls of mockdriver:", "NUMBER", "ControllerPublishVolume",
		"log of mockdriver:", "ControllerPublishVolume RESOURCE_EXHAUSTED")
	failed.expectNoOutput("vol-unrelated", "GetPluginInfo", "shutting down")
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
