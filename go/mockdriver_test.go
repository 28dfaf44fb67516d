package mockdriver_test

import (
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/grpc"

	"example.com/mockdriver"
)

func TestDriverLiteralControlsARunningServer(t *testing.T) {
	started := mockdriver.Reuse(t, threeZones...)
	// The conversion compiles only while Driver has no other fields, which unkeyed literals need.
	literal := mockdriver.Driver(struct {
		Endpoint string
		Conn     *grpc.ClientConn
	}{started.Endpoint, started.Conn})

	publish(t, &literal, "vol-shared", "i-a")

	literal.ExpectCalls(t, "ControllerPublishVolume", nil, mockdriver.Exactly(1))
	record(t, func(t testing.TB) { literal.ExpectNoLeaks(t, nil) }).expectFailure("vol-shared")
}

func TestMissingProgramNamesTheVariable(t *testing.T) {
	start := func(t testing.TB) { mockdriver.Start(t) }
	t.Setenv("PATH", t.TempDir())

	t.Setenv("MOCKDRIVER", "")
	record(t, start).expectFailure("cannot find mockdriver", "set MOCKDRIVER")
	t.Setenv("MOCKDRIVER", "bin/missing")
	record(t, start).expectFailure("the program in MOCKDRIVER", "bin/missing", "absolute path")
}

func TestFailedStartNamesTheSettingsAndShowsTheLog(t *testing.T) {
	t.Setenv("MOCKDRIVER_SCENARIO", "three-zone")

	failed := record(t, func(t testing.TB) { mockdriver.Start(t, "--seed=1") })

	failed.expectFailure("failed to start", "--seed=1", "MOCKDRIVER_SCENARIO", "three-zones")
}

func TestSettingsOfTheTestReachTheServer(t *testing.T) {
	readyFile := filepath.Join(t.TempDir(), "ready.json")
	t.Setenv("MOCKDRIVER_READY_FILE", readyFile)

	mockdriver.Start(t)

	_, err := os.Stat(readyFile)
	equal(t, err, nil)
}
