// test_test_main.py adds this file to docs/fixtures/go/shared.
package shared

import (
	"testing"

	"example.com/mockdriver"
)

func TestShared(t *testing.T) {
	t.Run("passes", func(t *testing.T) {
		driver.BeginTest(t)
		driver.Call(t, "csi.v1.Identity/GetPluginInfo", "{}")
	})
	t.Run("fails", func(t *testing.T) {
		driver.BeginTest(t)
		driver.Call(t, "csi.v1.Identity/GetPluginCapabilities", "{}")
		driver.ExpectCalls(t, "GetPluginInfo", nil, mockdriver.AtLeast(1))
	})
}
