package orchestrator

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"example.com/mockdriver"
)

// TestLeakedMount leaves a volume with one file mounted at $PODS/pod. tests/go/test_mounts.py runs it.
func TestLeakedMount(t *testing.T) {
	pods := os.Getenv("PODS")
	driver := mockdriver.Start(t, "--node-mounts=bind", "--scenario", filepath.Join(pods, "scenario.yaml"))
	use := fmt.Sprintf(`"volume_id": "x", "staging_target_path": %q, "volume_capability":
		{"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}`, pods)
	target := filepath.Join(pods, "pod")
	driver.Call(t, "csi.v1.Node/NodeStageVolume", "{"+use+"}")
	driver.Call(t, "csi.v1.Node/NodePublishVolume", fmt.Sprintf(`{%s, "target_path": %q}`, use, target))
	if err := os.WriteFile(filepath.Join(target, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if os.Getenv("CRASH") != "" {
		os.Exit(3) // No cleanup function runs.
	}
}
