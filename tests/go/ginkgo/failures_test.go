// test_ginkgo.py adds this file to docs/fixtures/go/ginkgo and checks the outcome of each spec.
package snapshots

import (
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"example.com/mockdriver"
)

type fields = mockdriver.Fields

func probe() { driver.Call(GinkgoTB(), "csi.v1.Identity/Probe", "{}") }

var _ = Describe("checked", Ordered, ContinueOnFailure, func() {
	It("before", func() {
		driver.Attach(GinkgoTB(), "i-a", "vol-before")
		driver.Call(GinkgoTB(), "csi.v1.Identity/GetPluginInfo", "{}")
	})

	It("gomega", func() {
		driver.AddFault(GinkgoTB(), "*", fields{"code": "ABORTED", "calls": 2})
		probe()
		Expect(1).To(Equal(2))
	})

	It("leak", func(ctx SpecContext) {
		takeSnapshot(ctx, "leaked")
		driver.Attach(GinkgoTB(), "i-a", "vol-bystander")
	})

	It("unfired", func() {
		driver.AddFault(GinkgoTB(), "NodeGetInfo", fields{"name": "same", "code": "ABORTED"})
		probe()
	})

	It("fired", func() {
		driver.AddFault(GinkgoTB(), "Probe", fields{"name": "same", "delay": "1ms"})
		probe()
		driver.ExpectCalls(GinkgoTB(), "*", nil, mockdriver.Exactly(1))
	})

	It("skipped", func() {
		driver.Hold(GinkgoTB(), "Probe", nil)
		Skip("its barrier must not hold the next spec's call")
	})

	It("cleanup", func() {
		probe()
		// Ginkgo ends the whole suite if a cleanup registers another one.
		DeferCleanup(func() { driver.ExpectCalls(GinkgoTB(), "Probe", nil, mockdriver.Exactly(1)) })
	})

	It("deferred", func(ctx SpecContext) {
		DeferCleanup(deleteSnapshot, takeSnapshot(ctx, "no-leak"))
	})

	It("connected", func() {
		connected := mockdriver.ConnectStrict(GinkgoTB(), driver.Endpoint)
		connected.Attach(GinkgoTB(), "i-a", "vol-connected")
		connected.AddFault(GinkgoTB(), "Probe", fields{"delay": "1ms"})
		probe()
		connected.ExpectCalls(GinkgoTB(), "Probe", nil, mockdriver.Never())
	})

	It("disconnected", func() {
		probe()
		Expect(driver.Disks(GinkgoTB())).NotTo(ContainElement(HaveField("ID", "vol-connected")))
		driver.ExpectCalls(GinkgoTB(), "Probe", fields{"fault": "*"}, mockdriver.Never())
	})

	It("own", func() {
		probe()
		own := mockdriver.ReuseStrict(GinkgoTB())
		own.Attach(GinkgoTB(), "i-worker-1", "vol-own")
		own.ExpectCalls(GinkgoTB(), "Probe", fields{"node_id": "i-typo"}, mockdriver.AtLeast(1))
	})
})
