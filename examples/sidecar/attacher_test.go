// Package sidecar tests csi-attacher against mockdriver and a real API server.
package sidecar

import (
	"strings"
	"testing"

	"example.com/mockdriver"
	"google.golang.org/grpc/codes"
	storagev1 "k8s.io/api/storage/v1"
)

// TestAttachAndDetach injects no fault. `make explore` reruns it with a fault at each call.
func TestAttachAndDetach(t *testing.T) {
	_, c := setUp(t)
	va := volumeAttachment()

	c.create(t, va)
	c.waitFor(t, va, func() bool { return va.Status.Attached })

	check(t, c.Delete(t.Context(), va))
	c.waitForDeletion(t, va)
}

func TestFullNodeIsReportedAndRetried(t *testing.T) {
	driver, c := setUp(t)
	va := volumeAttachment()
	driver.Attach(t, "i-1", "vol-manual") // takes the only slot

	c.create(t, va)
	c.waitFor(t, va, func() bool { return failedWith(va, codes.ResourceExhausted) })

	driver.Detach(t, "i-1", "vol-manual")
	c.waitFor(t, va, func() bool { return va.Status.Attached })

	check(t, c.Delete(t.Context(), va))
	c.waitForDeletion(t, va)
}

func TestDetachAfterLostResponse(t *testing.T) {
	driver, c := setUp(t)
	va := volumeAttachment()
	// The disk is attached, but the attacher sees only errors.
	driver.AddFault(t, "ControllerPublishVolume",
		mockdriver.Fields{"when": "after", "code": codes.Unavailable})

	c.create(t, va)
	c.waitFor(t, va, func() bool { return failedWith(va, codes.Unavailable) })

	check(t, c.Delete(t.Context(), va))
	c.waitForDeletion(t, va)
	driver.ExpectCalls(t, "ControllerUnpublishVolume", nil, mockdriver.AtLeast(1))
}

func TestDeletionDuringAttach(t *testing.T) {
	driver, c := setUp(t)
	va := volumeAttachment()
	barrier := driver.Hold(t, "ControllerPublishVolume", mockdriver.Fields{"times": 1})

	c.create(t, va)
	c.waitFor(t, va, func() bool { return len(va.Finalizers) > 0 })
	barrier.WaitFor(t, 1)
	check(t, c.Delete(t.Context(), va)) // while the attach is in flight
	barrier.Release(t)

	c.waitForDeletion(t, va)
	driver.ExpectOrder(t,
		mockdriver.Fields{"rpc": "ControllerPublishVolume", "code": codes.OK},
		mockdriver.Fields{"rpc": "ControllerUnpublishVolume", "code": codes.OK})
}

// failedWith reports whether the attacher has recorded this status code for its last attempt.
func failedWith(va *storagev1.VolumeAttachment, code codes.Code) bool {
	failure := va.Status.AttachError
	return failure != nil && strings.Contains(failure.Message, "code = "+code.String())
}
