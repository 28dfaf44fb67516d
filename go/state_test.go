package mockdriver_test

import (
	"os"
	"path/filepath"
	"testing"

	"example.com/mockdriver"
)

func writeScenario(t *testing.T, path, instance string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte("scenario: s\ncloud: {instances: [{id: "+instance+"}]}"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestResetRestoresTheGivenParts(t *testing.T) {
	driver := mockdriver.Reuse(t, threeZones...)
	publish(t, driver, "vol-shared", "i-a")

	driver.Reset(t, "journal")
	equal(t, len(driver.Calls(t, "*", nil)), 0)
	equal(t, driver.Disk(t, "vol-shared").Instances, []string{"i-a"})

	driver.Reset(t)
	equal(t, len(driver.Disk(t, "vol-shared").Instances), 0)
	record(t, func(t testing.TB) { driver.Reset(t, "clod") }).expectFailure("unknown part", "cloud")
}

func TestLoadScenarioAcceptsANameAPathOrYAML(t *testing.T) {
	driver := mockdriver.Reuse(t, threeZones...)

	for instance, scenario := range map[string]string{
		"i-worker-1": "kep-6011-example",
		"i-file":     writeScenario(t, filepath.Join(t.TempDir(), "scenario"), "i-file"),
		"i-inline":   "# a/b\nscenario: s\ncloud: {instances: [{id: i-inline}]}",
	} {
		driver.LoadScenario(t, scenario)
		equal(t, driver.Instance(t, instance).ID, instance)
	}
	record(t, func(t testing.TB) { driver.LoadScenario(t, "none.yaml") }).expectFailure("none.yaml: no such file")
}
