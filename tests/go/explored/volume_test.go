// test_explore.py adds this file to docs/fixtures/go and explores its tests.
package orchestrator

import (
	"fmt"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"example.com/mockdriver"
)

func TestRetryWithTheSameName(t *testing.T) {
	t.Parallel()
	createAndDelete(t, mockdriver.ReuseStrict(t, "--scenario", "own.yaml"), func(int) string { return "data" })
}

// The planted bug: after a lost response, the retry creates a second volume.
func TestRetryWithANewName(t *testing.T) {
	t.Parallel()
	createAndDelete(t, mockdriver.Start(t, "--scenario", "own.yaml"), func(attempt int) string {
		return fmt.Sprint("data-", attempt)
	})
}

func TestRetryAfterReset(t *testing.T) {
	driver := mockdriver.Reuse(t, "--scenario", "own.yaml")
	driver.Reset(t)
	createAndDelete(t, driver, func(int) string { return "data" })
}

func createAndDelete(t *testing.T, driver *mockdriver.Driver, name func(attempt int) string) {
	driver.Instance(t, "i-own")
	fault := driver.AddFault(t, "DeleteVolume", mockdriver.Fields{"code": codes.Unavailable, "times": 1})
	controller := csi.NewControllerClient(driver.Conn)
	capabilities := []*csi.VolumeCapability{{
		AccessType: &csi.VolumeCapability_Block{Block: &csi.VolumeCapability_BlockVolume{}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
	}}

	var created *csi.CreateVolumeResponse
	retry(t, func(attempt int) (err error) {
		request := &csi.CreateVolumeRequest{Name: name(attempt), VolumeCapabilities: capabilities}
		created, err = controller.CreateVolume(t.Context(), request)
		return err
	})
	retry(t, func(int) error {
		_, err := controller.DeleteVolume(t.Context(), &csi.DeleteVolumeRequest{VolumeId: created.Volume.VolumeId})
		return err
	})
	if fault.Acted(t) != 1 {
		t.Error("the test's own fault did not fire")
	}
}

func retry(t *testing.T, call func(attempt int) error) {
	for attempt := range 4 {
		if call(attempt) == nil {
			return
		}
	}
	t.Fatal("every attempt failed")
}

func TestNested(t *testing.T) {
	sameName := func(t *testing.T) {
		createAndDelete(t, mockdriver.Reuse(t, "--scenario", "own.yaml"), func(int) string { return "data" })
	}
	sameName(t)
	t.Run("child", sameName)
}
