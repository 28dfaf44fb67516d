package mockdriver_test

import (
	"testing"

	"google.golang.org/grpc/codes"

	"example.com/mockdriver"
)

func TestCallsAndTimelineDescribeACall(t *testing.T) {
	driver := mockdriver.Reuse(t, threeZones...)
	fault := driver.AddFault(t, "ControllerPublishVolume", mockdriver.Fields{"code": codes.Aborted, "times": 1})
	record(t, func(t testing.TB) { publish(t, driver, "vol-shared", "i-a") })
	publish(t, driver, "vol-shared", "i-a")

	calls := driver.Calls(t, "Controller*", mockdriver.Fields{"code": "!OK"})
	events := driver.Timeline(t, mockdriver.Fields{"volume_id": "vol-shared"})

	equal(t, len(calls), 1)
	equal(t, calls[0].Code, "ABORTED")
	equal(t, calls[0].Faults, []string{fault.Name})
	equal(t, calls[0].Request["node_id"], "i-a")
	equal(t, len(events), 3)
	equal(t, events[0].Call, nil)
	equal(t, events[1].Call, &calls[0])
	equal(t, events[2].String(), "ControllerPublishVolume vol-shared on i-a -> OK")
}

func TestMissingHistoryIsReported(t *testing.T) {
	driver := mockdriver.StartStrict(t, "--scenario", "three-zones", "--journal-size", "1")
	publish(t, driver, "vol-shared", "i-a")
	publish(t, driver, "vol-shared", "i-a")

	record(t, func(t testing.TB) { driver.Calls(t, "*", nil) }).expectFailure("incomplete", "dropped")
	record(t, func(t testing.TB) { driver.Timeline(t, nil) }).expectFailure("incomplete", "dropped")
}

func TestBlankValueMatchesAnUnsetFieldUnlessItIsAnID(t *testing.T) {
	driver := mockdriver.ReuseStrict(t, threeZones...)
	publish(t, driver, "vol-shared", "i-a")
	expectBlank := func(t testing.TB, path string) {
		conditions := mockdriver.Fields{"request": mockdriver.Fields{path: ""}}
		driver.ExpectCalls(t, "ControllerPublishVolume", conditions, mockdriver.Exactly(1))
	}

	expectBlank(t, "volume_capability.block")
	record(t, func(t testing.TB) { expectBlank(t, "volume_id") }).expectFailure("request.volume_id is blank")
}
