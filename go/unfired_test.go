package mockdriver_test

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/emptypb"

	"example.com/mockdriver"
)

// named is a test with another name, as a subtest has.
type named struct {
	testing.TB
	name string
}

func (t named) Name() string { return t.name }

func recordAs(t testing.TB, name string, test func(t testing.TB)) *recorder {
	return record(named{t, name}, test)
}

var slow = mockdriver.Fields{"delay": "1ms"}

func probe(t testing.TB, driver *mockdriver.Driver) { driver.Call(t, "csi.v1.Identity/Probe", "{}") }

func TestForgettingFaultsReportsThoseThatASubtestLeftUnfired(t *testing.T) {
	failed := record(t, func(t testing.TB) {
		driver := mockdriver.ReuseStrict(t, threeZones...)
		driver.AddFault(t, "NodeGetInfo", slow)
		recordAs(t, "subtest", func(t testing.TB) { driver.AddFault(t, "Probe", slow) })
		driver.Reset(t)
		control(t, driver, "Faults/CheckFaults", `{"forget": true}`)
	})

	failed.expectFailure(`"go-fault-2" on Probe never fired`)
	failed.expectNoOutput("NodeGetInfo never fired")
}

func TestFaultOfASkippedSubtestIsNotReported(t *testing.T) {
	driver := mockdriver.ReuseStrict(t, threeZones...)

	skipped := recordAs(t, "subtest", func(t testing.TB) {
		driver.AddFault(t, "Probe", slow)
		t.Skip()
	})

	equal(t, skipped.failed, false)
}

func TestSharedDriverKeepsOnlyTheFaultsOfItsOwner(t *testing.T) {
	driver := mockdriver.ReuseStrict(t, threeZones...)
	own := driver.AddFault(t, "Probe", slow)

	failed := recordAs(t, "test", func(t testing.TB) {
		driver.BeginTest(t)
		probe(t, driver)
		recordAs(t, "test/subtest", func(t testing.TB) {
			control(t, driver, "Faults/CreateFault", `{"fault": {"rpc": "NodeGetInfo", "code": "ABORTED"}}`)
		})
	})

	failed.expectFailure("NodeGetInfo never fired", "calls of mockdriver")
	equal(t, len(control(t, driver, "Faults/ListFaults", "{}")["faults"].([]any)), 1)
	equal(t, own.Acted(t), 1)
}

func TestOverlappingTestsKeepEachOthersCallsAndFaults(t *testing.T) {
	owner := record(t, func(t testing.TB) {
		driver := mockdriver.ReuseStrict(t, threeZones...)
		var second *recorder
		first := recordAs(t, "first", func(t testing.TB) {
			driver.BeginTest(t)
			fault := driver.AddFault(t, "Probe", slow)
			driver.Call(t, "csi.v1.Identity/GetPluginInfo", "{}")
			second = recordAs(t, "second", func(t testing.TB) {
				driver.BeginTest(t)
				probe(t, driver)
				t.Fatal("failed")
			})
			equal(t, fault.Acted(t), 1)
			driver.ExpectCalls(t, "GetPluginInfo", nil, mockdriver.Exactly(1))
		})
		equal(t, first.output, "")
		equal(t, strings.Contains(second.output, "Probe -> OK"), true)
		equal(t, strings.Contains(second.output, "GetPluginInfo"), false)
		t.Logf("%s", second.output)
	})

	if owner.failed {
		t.Error(owner.output)
	}
}

func TestUnfiredFaultIsReportedAfterACrash(t *testing.T) {
	record(t, func(t testing.TB) {
		driver := mockdriver.StartStrict(t)
		driver.AddFault(t, "DeleteVolume", mockdriver.Fields{"code": "INTERNAL"})
		driver.AddFault(t, "Probe", mockdriver.Fields{"exit": 1})
		_ = driver.Conn.Invoke(context.Background(), "/csi.v1.Identity/Probe", &emptypb.Empty{}, &emptypb.Empty{})
	}).expectFailure("on DeleteVolume never fired")
}
