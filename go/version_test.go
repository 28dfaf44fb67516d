package mockdriver_test

import (
	"os"
	"path/filepath"
	"testing"

	"example.com/mockdriver"
)

func TestOlderProgramIsReportedWithTheRequiredVersion(t *testing.T) {
	for name, serve := range map[string]string{
		"starts":         `echo "mockdriver 0.3.0 is ready: scenario s"; read -r line`,
		"rejects a flag": `exit 2`,
	} {
		t.Run(name, func(t *testing.T) {
			program := filepath.Join(t.TempDir(), "mockdriver")
			script := "#!/bin/sh\n[ \"$1\" = serve ] || exec echo mockdriver 0.3.0\n" + serve
			equal(t, os.WriteFile(program, []byte(script), 0o700), nil)
			t.Setenv("MOCKDRIVER", program)

			failed := record(t, func(t testing.TB) { mockdriver.Reuse(t) })

			failed.expectFailure("needs mockdriver 0.6.0 or newer", program, "is version 0.3.0")
		})
	}
}
