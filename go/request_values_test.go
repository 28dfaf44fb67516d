package mockdriver_test

import (
	"testing"

	"example.com/mockdriver"
)

func TestRequestValuesMeanWhatTheyDoInAScenario(t *testing.T) {
	const cloud = "mockdriver.control.v1.Cloud/"
	driver := mockdriver.Reuse(t)

	driver.Call(t, cloud+"AddInstance", `{"id": "n", "type": "shared-25", "published": 3,
		"attached": "by-hand", "networkInterfaces": [ ], "boot_disk": true, "force": "off"}`)
	driver.Call(t, cloud+"ChangeInstanceType", `{"name": "shared-25", "slots": null}`)

	equal(t, driver.Instance(t, "n").SlotUsers, 5)
	equal(t, driver.Instance(t, "n").Slots == nil, true)
	driver.Call(t, cloud+"ChangeInstance", `{"id": "n", "type": null}`)
	equal(t, driver.Instance(t, "n").Type, "")
}
