package mockdriver_test

import (
	"testing"

	"example.com/mockdriver"
)

func TestInstanceLifecycle(t *testing.T) {
	driver := mockdriver.Reuse(t, threeZones...)
	want := mockdriver.Instance{
		ID: "i-new", Type: "t", Zone: "eu-1b", State: "stopped", BootDisk: "vol-root",
		NetworkInterfaces: []string{"eni-1"}, Topology: map[string]string{"example.com/rack": "r1"},
	}

	added := driver.AddInstance(t, want)

	slots := 10
	want.Slots, want.SlotUsers = &slots, 1
	equal(t, added, want)
	driver.StartInstance(t, "i-new")
	equal(t, driver.Instance(t, "i-new").State, "running")
	driver.RebootInstance(t, "i-new")
	driver.StopInstance(t, "i-new")
	equal(t, driver.Instance(t, "i-new").State, "stopped")
	equal(t, driver.Timeline(t, mockdriver.Fields{"node_id": "i-new"})[2].RPC, "RebootInstance")
	driver.RemoveInstance(t, "i-new")
	record(t, func(t testing.TB) { driver.Instance(t, "i-new") }).expectFailure("NotFound", "i-new")
}

func TestNoLimitDiffersFromNoSlots(t *testing.T) {
	driver := mockdriver.Reuse(t, threeZones...)

	driver.SetSlots(t, "t", 0)

	equal(t, *driver.Instance(t, "i-a").Slots, 0)
	equal(t, driver.AddInstance(t, mockdriver.Instance{ID: "i-unlimited"}).Slots, nil)
}

func TestNetworkInterfaces(t *testing.T) {
	driver := mockdriver.Reuse(t, threeZones...)
	before := len(driver.Instance(t, "i-a").NetworkInterfaces)

	driver.AddNetworkInterfaces(t, "i-a", 3)
	driver.RemoveNetworkInterfaces(t, "i-a", 2)

	equal(t, len(driver.Instance(t, "i-a").NetworkInterfaces), before+1)
	record(t, func(t testing.TB) { driver.AddNetworkInterfaces(t, "i-a", 0) }).expectFailure("invalid count 0")
}

func TestDiskLifecycle(t *testing.T) {
	driver := mockdriver.Reuse(t, threeZones...)
	want := mockdriver.Disk{ID: "d", Zone: "eu-1b", SizeGiB: 3, MaxAttachments: 2, Tags: map[string]string{"a": "b"}}

	added := driver.AddDisk(t, want)

	want.Instances = []string{}
	equal(t, added, want)
	driver.Attach(t, "i-b", "d")
	equal(t, driver.Disk(t, "d").Instances, []string{"i-b"})
	equal(t, driver.Attachments(t, mockdriver.Fields{"disk": "d"}),
		[]mockdriver.Attachment{{Disk: "d", Instance: "i-b", State: "attached", OutOfBand: true}})
	driver.Detach(t, "i-b", "d")
	equal(t, len(driver.Attachments(t, mockdriver.Fields{"disk": "d"})), 0)
	driver.RemoveDisk(t, "d")
	record(t, func(t testing.TB) { driver.Disk(t, "d") }).expectFailure("NotFound")
}

func TestListsHaveEveryPage(t *testing.T) {
	driver := mockdriver.Reuse(t, threeZones...)

	driver.LoadScenario(t, "{scenario: large, cloud: {instances: [{id: i, published: 1001}]}}")

	equal(t, len(driver.Disks(t)), 1001)
	equal(t, len(driver.Attachments(t, nil)), 1001)
}

func TestOverlappingConnectedTestsRestoreTheTransitions(t *testing.T) {
	server, held := mockdriver.Reuse(t, threeZones...), mockdriver.Fields{"attach": "held"}
	before := control(t, server, "Cloud/GetTransitions", "{}")
	longLived := mockdriver.Connect(t, server.Endpoint)

	record(t, func(last testing.TB) {
		record(t, func(first testing.TB) {
			mockdriver.Connect(first, server.Endpoint).SetTransitions(first, held)
			longLived.SetTransitions(last, held)
		})
		equal(t, control(t, server, "Cloud/GetTransitions", "{}")["attach"], "held")
	})

	equal(t, control(t, server, "Cloud/GetTransitions", "{}"), before)
}
