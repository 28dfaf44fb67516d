package mockdriver_test

import (
	"fmt"
	"testing"

	"example.com/mockdriver"
)

// This example changes the cloud out of band, makes a CSI call and prints the node's timeline.
func Example() {
	t := &exampleT{} // In a test, use the test's own t.
	defer t.finish()

	// The scenario has a node i-a with 10 slots and a boot disk.
	driver := mockdriver.Start(t, "--scenario", "three-zones")
	driver.Attach(t, "i-a", "vol-by-hand")

	// The code under test would use the CSI stubs with driver.Conn or driver.Endpoint.
	driver.Call(t, "csi.v1.Controller/ControllerPublishVolume", `{
		"volume_id": "vol-shared", "node_id": "i-a",
		"volume_capability": {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}}`)

	fmt.Println("slots in use:", driver.Instance(t, "i-a").SlotUsers)
	for _, event := range driver.Timeline(t, mockdriver.Fields{"node_id": "i-a"}) {
		fmt.Println(event)
	}
	// Output:
	// slots in use: 3
	// Attach instance=i-a disk=vol-by-hand -> 2 of 10 slots in use
	// ControllerPublishVolume vol-shared on i-a -> OK
}

// exampleT stands in for the *testing.T that Go does not give to an example. A failure panics.
type exampleT struct {
	testing.TB
	cleanups []func()
}

func (*exampleT) Helper()                             {}
func (*exampleT) Name() string                        { return "" }
func (*exampleT) Failed() bool                        { return false }
func (*exampleT) Skipped() bool                       { return false }
func (*exampleT) Fatal(values ...any)                 { panic(fmt.Sprint(values...)) }
func (*exampleT) Fatalf(format string, values ...any) { panic(fmt.Sprintf(format, values...)) }
func (*exampleT) Errorf(format string, values ...any) { panic(fmt.Sprintf(format, values...)) }
func (t *exampleT) Cleanup(cleanup func())            { t.cleanups = append(t.cleanups, cleanup) }

func (t *exampleT) finish() {
	for index := len(t.cleanups) - 1; index >= 0; index-- {
		t.cleanups[index]()
	}
}
