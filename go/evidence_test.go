package mockdriver_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/emptypb"

	"example.com/mockdriver"
)

// expectNotices requires that the rest of the test prints each text exactly once.
func expectNotices(t *testing.T, texts ...string) {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	equal(t, err, nil)
	original := os.Stderr
	os.Stderr = file
	t.Cleanup(func() {
		os.Stderr = original
		file.Close()
		output, _ := os.ReadFile(file.Name())
		for _, text := range texts {
			if strings.Count(string(output), text) != 1 {
				t.Errorf("want %q once in:\n%s", text, output)
			}
		}
	})
}

func socketOf(driver *mockdriver.Driver) string {
	return strings.TrimPrefix(driver.Endpoint, "unix://")
}

func TestRestartWithoutStateHidesNoCallAndNoFault(t *testing.T) {
	expectNotices(t, "earlier faults were not checked")
	first, second := mockdriver.Start(t), mockdriver.Start(t)
	driver := mockdriver.ConnectStrict(t, first.Endpoint)
	removeUnfired := func(t testing.TB) { driver.AddFault(t, "NodeGetInfo", slow).Remove(t) }
	recordAs(t, "before", removeUnfired).expectFailure("never fired")
	probe(t, first)
	earlier := mockdriver.Fields{"after": driver.Mark(t)}
	driver.ExpectCalls(t, "Probe", earlier, mockdriver.Never())

	// The second server takes over the socket of the first.
	first.AddFault(t, "Probe", mockdriver.Fields{"exit": 1})
	_ = first.Conn.Invoke(context.Background(), "/csi.v1.Identity/Probe", &emptypb.Empty{}, &emptypb.Empty{})
	_ = os.Remove(socketOf(first))
	equal(t, os.Symlink(socketOf(second), socketOf(first)), nil)
	probe(t, second)
	probe(t, second)

	driver.ExpectCalls(t, "Probe", earlier, mockdriver.AtLeast(2))
	record(t, func(t testing.TB) {
		driver.ExpectCalls(t, "DeleteVolume", earlier, mockdriver.Never())
	}).expectFailure("the server restarted")
	driver.ExpectCalls(t, "Probe", mockdriver.Fields{"after": driver.Mark(t)}, mockdriver.Never())
	recordAs(t, "after", removeUnfired).expectFailure("never fired")
}

func TestSkippedOwnerNamesTheFaultsThatASubtestLeftUnfired(t *testing.T) {
	expectNotices(t, "on Probe never fired")
	record(t, func(t testing.TB) {
		driver := mockdriver.ReuseStrict(t, threeZones...)
		recordAs(t, "subtest", func(t testing.TB) { driver.AddFault(t, "Probe", slow) })
		t.Skip()
	})
}

func TestDriverLiteralWithAClosedConnectionSaysThatFaultsAreUnchecked(t *testing.T) {
	expectNotices(t, "the faults were not checked")
	literal := &mockdriver.Driver{Conn: mockdriver.Reuse(t, threeZones...).Conn}
	defer literal.Conn.Close()
	literal.AddFault(t, "Probe", slow)
}

func TestDriverWithoutAControlAPINamesTheChecksThatItSkips(t *testing.T) {
	expectNotices(t, "the scenario was not checked", "the faults were not checked")
	driver := mockdriver.StartStrict(t, "--control-endpoint=off")
	// This also checks the faults, before there is a file for them.
	record(t, func(t testing.TB) { driver.LoadScenario(t, "three-zones") }).expectFailure()
	equal(t, os.WriteFile(filepath.Join(filepath.Dir(socketOf(driver)), "faults"), []byte("{"), 0o600), nil)
}

func TestReplacedScenarioNamesItsUnfiredFaults(t *testing.T) {
	expectNotices(t, "on Probe never fired", "on NodeGetInfo never fired")
	driver := mockdriver.Reuse(t, threeZones...)
	driver.LoadScenario(t, "{faults: [{rpc: Probe, code: INTERNAL}]}")
	driver.AddFault(t, "NodeGetInfo", slow)
	driver.LoadScenario(t, "three-zones")
}
