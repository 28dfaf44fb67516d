// test_fixture_behavior.py adds this file to docs/fixtures/go. cases.py has the same cases in Python.
package orchestrator

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"example.com/mockdriver"
)

type fields = mockdriver.Fields

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func probe(t *testing.T, driver *mockdriver.Driver) { driver.Call(t, "csi.v1.Identity/Probe", "{}") }

// beginProbe starts a call on a connection that outlives the test, and returns its status code.
func beginProbe(t *testing.T, driver *mockdriver.Driver) <-chan string {
	connection, err := grpc.NewClient(driver.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	code := make(chan string, 1)
	go func() {
		defer connection.Close()
		_, err := csi.NewIdentityClient(connection).Probe(context.Background(), &csi.ProbeRequest{})
		code <- strings.ToUpper(status.Code(err).String())
	}()
	driver.Call(t, "mockdriver.control.v1.Journal/WaitForCalls", `{"arrived": true, "timeout": "1m"}`)
	return code
}

func startWithPid(t *testing.T) (*mockdriver.Driver, int) {
	path := filepath.Join(t.TempDir(), "ready.json")
	driver := mockdriver.Start(t, "--ready-file", path)
	text, err := os.ReadFile(path)
	must(t, err)
	var ready struct{ Pid int }
	must(t, json.Unmarshal(text, &ready))
	return driver, ready.Pid
}

func createVolumes(t *testing.T, driver *mockdriver.Driver) (ids []string) {
	for _, name := range []string{"pvc-1", "pvc-2"} {
		response := driver.Call(t, "csi.v1.Controller/CreateVolume", fmt.Sprintf(`{"name": %q,
			"volume_capabilities": [{"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}]}`, name))
		ids = append(ids, response["volume"].(map[string]any)["volume_id"].(string))
	}
	return ids
}

func TestBehavior(t *testing.T) {
	var endpoint string
	var code <-chan string

	t.Run("start_timeout", func(t *testing.T) {
		defer func(earlier time.Duration) { mockdriver.StartTimeout = earlier }(mockdriver.StartTimeout)
		mockdriver.StartTimeout = time.Millisecond
		mockdriver.Start(t)
	})
	t.Run("failed_start", func(t *testing.T) { mockdriver.Start(t, "--scenario", "three-zone") })
	t.Run("stop_timeout", func(t *testing.T) {
		var pid int
		t.Cleanup(func() { fmt.Println("killed:", syscall.Kill(pid, 0) != nil) })
		_, pid = startWithPid(t)
		must(t, syscall.Kill(pid, syscall.SIGSTOP))
	})
	t.Run("long_tmpdir", func(t *testing.T) {
		directory := filepath.Join(t.TempDir(), strings.Repeat("d", 100))
		must(t, os.Mkdir(directory, 0o700))
		t.Setenv("TMPDIR", directory)
		probe(t, mockdriver.Start(t))
	})
	t.Run("stale_explore_socket", func(t *testing.T) {
		t.Chdir(t.TempDir())
		listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: "stale.sock"})
		must(t, err)
		listener.SetUnlinkOnClose(false)
		listener.Close()
		t.Setenv("MOCKDRIVER_RUN_SOCKET", "stale.sock")
		probe(t, mockdriver.Start(t))
	})
	t.Run("held_call_at_stop", func(t *testing.T) {
		t.Cleanup(func() { fmt.Println("code:", <-code) })
		driver, pid := startWithPid(t)
		barrier := driver.Hold(t, "Probe", nil)
		code = beginProbe(t, driver)
		barrier.WaitFor(t, 1)
		command, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		must(t, err)
		fmt.Println(strings.NewReplacer("\x00", " ", "=", " ").Replace(string(command)))
	})
	t.Run("held_call_at_reuse", func(t *testing.T) {
		driver := mockdriver.Reuse(t)
		barrier := driver.Hold(t, "Probe", nil)
		endpoint, code = driver.Endpoint, beginProbe(t, driver)
		barrier.WaitFor(t, 1)
		driver.Call(t, "mockdriver.control.v1.Clock/AdvanceClock", `{"by": "1000h"}`)
	})
	t.Run("next_test", func(t *testing.T) {
		fmt.Println("code:", <-code)
		driver := mockdriver.Reuse(t)
		probe(t, driver)
		call := driver.Calls(t, "*", nil)[0]
		fmt.Println("reused:", driver.Endpoint == endpoint, "number:", call.Sequence,
			"today:", time.Until(call.Start) < time.Hour)
	})
	t.Run("client_left_waiting", func(t *testing.T) {
		driver := mockdriver.Reuse(t)
		fault := driver.AddFault(t, "Probe", fields{"no_answer": true})
		endpoint, code = driver.Endpoint, beginProbe(t, driver)
		for fault.Acted(t) == 0 {
			time.Sleep(time.Millisecond)
		}
	})
	t.Run("after_client_left_waiting", func(t *testing.T) {
		fmt.Println("reused:", mockdriver.Reuse(t).Endpoint == endpoint, "code:", <-code)
	})
	t.Run("wait_timeout", func(t *testing.T) {
		mockdriver.Reuse(t).WaitForCallsWithin(t, "Probe", nil, 1, 20*time.Millisecond)
	})
	t.Run("barrier_timeout", func(t *testing.T) {
		mockdriver.Reuse(t).Hold(t, "Probe", nil).WaitForWithin(t, 1, 20*time.Millisecond)
	})
	t.Run("report_of_volume_name", func(t *testing.T) {
		driver := mockdriver.Reuse(t)
		createVolumes(t, driver)
		driver.Instance(t, "pvc-1")
	})
	t.Run("report_of_snapshot_id", func(t *testing.T) {
		driver := mockdriver.Reuse(t)
		ids := createVolumes(t, driver)
		response, err := csi.NewControllerClient(driver.Conn).CreateSnapshot(
			t.Context(), &csi.CreateSnapshotRequest{Name: "snapshot", SourceVolumeId: ids[0]})
		must(t, err)
		driver.Instance(t, response.Snapshot.SnapshotId)
	})

	t.Setenv("MOCKDRIVER_STRICT", "1")
	t.Run("subtest_fault_fires_later", func(t *testing.T) {
		driver := mockdriver.Reuse(t)
		t.Run("subtest", func(t *testing.T) { driver.AddFault(t, "Probe", fields{"delay": "1ms"}) })
		probe(t, driver)
	})
	t.Run("subtest_fault_never_fires", func(t *testing.T) {
		driver := mockdriver.Reuse(t)
		t.Run("subtest", func(t *testing.T) { driver.AddFault(t, "Probe", fields{"delay": "1ms"}) })
	})
	t.Run("scenario_fault_never_fires", func(t *testing.T) {
		mockdriver.Reuse(t, "--scenario", "attach-fails-twice")
	})
	ignoredSetting := filepath.Join(t.TempDir(), "scenario.yaml")
	must(t, os.WriteFile(ignoredSetting, []byte("{scenario: s, driver: {provider_capabilities: true}}"), 0o600))
	t.Run("scenario_warning_at_start", func(t *testing.T) { mockdriver.Reuse(t, "--scenario", ignoredSetting) })
	t.Run("scenario_warning_at_reuse", func(t *testing.T) { mockdriver.Reuse(t, "--scenario", ignoredSetting) })
	t.Run("scenario_notice", func(t *testing.T) { mockdriver.Start(t, "--capability", "GET_NODE_INFO=off") })

	deployed := mockdriver.Reuse(t)
	createVolumes(t, deployed)
	defer deployed.Call(t, "mockdriver.control.v1.Faults/CheckFaults", `{"forget": true}`)
	t.Run("connect_wrong_endpoint", func(t *testing.T) { mockdriver.Connect(t, "/missing.sock") })
	t.Run("connect_without_control_api", func(t *testing.T) {
		t.Chdir(t.TempDir())
		mockdriver.Connect(t, mockdriver.Start(t, "--control-endpoint", "c").Endpoint)
	})
	t.Run("connected_failure", func(t *testing.T) {
		driver := mockdriver.Connect(t, deployed.Endpoint)
		deployed.Call(t, "csi.v1.Node/NodeGetInfo", "{}")
		driver.RemoveNetworkInterfaces(t, "i-worker-1", 1)
		driver.AddNetworkInterfaces(t, "i-worker-1", 3)
		fmt.Println("filled:", len(driver.Fill(t, "i-worker-1")))
		driver.Hold(t, "Probe", nil)
		driver.Reset(t)
	})
	t.Run("after_connected_failure", func(t *testing.T) {
		driver := mockdriver.Connect(t, deployed.Endpoint)
		probe(t, deployed)
		fmt.Println("slots:", driver.Instance(t, "i-worker-1").SlotUsers, "calls:", len(driver.Calls(t, "*", nil)))
	})
	t.Run("connected_fault_never_fires", func(t *testing.T) {
		mockdriver.Connect(t, deployed.Endpoint).AddFault(t, "ListVolumes", fields{"code": "INTERNAL"})
	})
	t.Run("remove_leftovers", func(t *testing.T) {
		killed, driver := mockdriver.Connect(t, deployed.Endpoint), mockdriver.Connect(t, deployed.Endpoint)
		killed.Fill(t, "i-worker-1")
		driver.RemoveLeftovers(t)
		fmt.Println("slots:", driver.Instance(t, "i-worker-1").SlotUsers)
	})
}
