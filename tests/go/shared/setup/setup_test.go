// The set-up of this package fails if SET_UP is "fatal", and otherwise adds a fault that never fires.
package setup

import (
	"os"
	"testing"

	"example.com/mockdriver"
)

func TestMain(m *testing.M) {
	os.Exit(mockdriver.RunTests(m, func(t testing.TB) {
		ctx := t.Context()
		t.Cleanup(func() { t.Log("cleanup:", ctx.Err()) })
		if err := os.WriteFile(t.TempDir()+"/file", nil, 0o600); err != nil {
			t.Fatal(err)
		}
		driver := mockdriver.StartStrict(t)
		if os.Getenv("SET_UP") == "fatal" {
			driver.Instance(t, "i-missing")
		}
		driver.AddFault(t, "Probe", mockdriver.Fields{"code": "ABORTED"})
	}))
}

func TestRuns(t *testing.T) { t.Log("the test ran") }
