package mockdriver

import "testing"

// Instance is a virtual machine of the simulated cloud. Its ID is the CSI node ID.
type Instance struct {
	ID string `json:"id"`
	// Type is the instance type. Without one, the instance has no attachment limit.
	Type string `json:"type,omitempty"`
	// Zone defaults to the region's default zone.
	Zone string `json:"zone,omitempty"`
	// State is "running", the default, or "stopped".
	State string `json:"state,omitempty"`
	// BootDisk is the ID of the boot disk, which AddInstance creates.
	BootDisk string `json:"boot_disk,omitempty"`
	// NetworkInterfaces holds the IDs of the network interfaces.
	NetworkInterfaces []string `json:"network_interfaces,omitempty"`
	// Topology holds extra topology segments.
	Topology map[string]string `json:"topology,omitempty"`

	// Slots is the number of attachment slots, or nil if there is no limit. It is read-only.
	Slots *int `json:"slots,string,omitempty"`
	// SlotUsers is the number of disks and devices that use a slot. It is read-only.
	SlotUsers int `json:"slot_users,string,omitempty"`
}

// Disk is a disk of the simulated cloud. Its ID is the CSI volume ID.
type Disk struct {
	ID string `json:"id"`
	// Type is the disk type. A disk without one can attach to any instance type.
	Type string `json:"type,omitempty"`
	// Zone defaults to the region's default zone.
	Zone string `json:"zone,omitempty"`
	// SizeGiB defaults to 10. It is rounded up in responses.
	SizeGiB int `json:"size_gib,string,omitempty"`
	// MaxAttachments defaults to 1.
	MaxAttachments int `json:"max_attachments,string,omitempty"`
	// Boot marks a boot disk.
	Boot bool `json:"boot,omitempty"`
	// Tags holds the disk's cloud tags.
	Tags map[string]string `json:"tags,omitempty"`

	// Instances holds the IDs of the instances that the disk is attached to. It is read-only.
	Instances []string `json:"instances,omitempty"`
}

// Attachment connects a disk to an instance.
type Attachment struct {
	Disk     string `json:"disk"`
	Instance string `json:"instance"`
	// State is "attaching", "attached", "detaching" or "busy".
	State string `json:"state"`
	// OutOfBand is true if the driver neither created nor adopted the attachment.
	OutOfBand bool `json:"out_of_band"`
}

// AddInstance adds an instance, and returns it with its defaults filled in.
func (driver *Driver) AddInstance(t testing.TB, instance Instance) Instance {
	t.Helper()
	return decode[Instance](t, driver.control(t, "Cloud/AddInstance", instance))
}

// Instance returns an instance. It fails the test if there is none with this ID.
func (driver *Driver) Instance(t testing.TB, id string) Instance {
	t.Helper()
	return decode[Instance](t, driver.control(t, "Cloud/GetInstance", Fields{"id": id}))
}

// RemoveInstance removes an instance and its boot disk, and detaches its other disks.
func (driver *Driver) RemoveInstance(t testing.TB, id string) {
	t.Helper()
	driver.control(t, "Cloud/RemoveInstance", Fields{"id": id})
}

// StopInstance drops an instance's mounts and keeps its attachments. Its Node RPCs return
// UNAVAILABLE until StartInstance.
func (driver *Driver) StopInstance(t testing.TB, id string) {
	t.Helper()
	driver.control(t, "Cloud/StopInstance", Fields{"id": id})
}

// StartInstance starts a stopped instance.
func (driver *Driver) StartInstance(t testing.TB, id string) {
	t.Helper()
	driver.control(t, "Cloud/StartInstance", Fields{"id": id})
}

// RebootInstance drops a running instance's mounts and keeps its attachments.
func (driver *Driver) RebootInstance(t testing.TB, id string) {
	t.Helper()
	driver.control(t, "Cloud/RebootInstance", Fields{"id": id})
}

// SetSlots changes the number of attachment slots of an instance type, even if its instances
// already use more.
func (driver *Driver) SetSlots(t testing.TB, instanceType string, slots int) {
	t.Helper()
	driver.control(t, "Cloud/ChangeInstanceType", Fields{"name": instanceType, "slots": slots})
}

// Fill attaches a new disk out of band to each free slot of an instance, and returns the disks' IDs.
func (driver *Driver) Fill(t testing.TB, instance string) []string {
	t.Helper()
	return decode[[]string](t, driver.control(t, "Cloud/FillInstance", Fields{"id": instance})["disks"])
}

// AddNetworkInterfaces adds network interfaces (ENIs) to an instance, even if no slot is free. They
// use slots only if the instance's type shares its slots with them.
func (driver *Driver) AddNetworkInterfaces(t testing.TB, instance string, count int) {
	t.Helper()
	driver.changeNetworkInterfaces(t, "Cloud/AddNetworkInterface", instance, count)
}

// RemoveNetworkInterfaces removes the newest network interfaces of an instance.
func (driver *Driver) RemoveNetworkInterfaces(t testing.TB, instance string, count int) {
	t.Helper()
	driver.changeNetworkInterfaces(t, "Cloud/RemoveNetworkInterface", instance, count)
}

func (driver *Driver) changeNetworkInterfaces(t testing.TB, method, instance string, count int) {
	t.Helper()
	if count < 1 {
		t.Fatalf("invalid count %d; expected 1 or more", count)
	}
	driver.control(t, method, Fields{"instance": instance, "count": count})
}

// AddDisk adds a disk, and returns it with its defaults filled in.
func (driver *Driver) AddDisk(t testing.TB, disk Disk) Disk {
	t.Helper()
	return decode[Disk](t, driver.control(t, "Cloud/AddDisk", disk))
}

// Disk returns a disk. It fails the test if there is none with this ID.
func (driver *Driver) Disk(t testing.TB, id string) Disk {
	t.Helper()
	return decode[Disk](t, driver.control(t, "Cloud/GetDisk", Fields{"id": id}))
}

// Disks returns all disks, including boot disks.
func (driver *Driver) Disks(t testing.TB) []Disk {
	t.Helper()
	return list[Disk](t, driver, "Cloud/ListDisks", "disks", Fields{})
}

// RemoveDisk removes a disk. It fails the test if the disk is attached.
func (driver *Driver) RemoveDisk(t testing.TB, id string) {
	t.Helper()
	driver.control(t, "Cloud/RemoveDisk", Fields{"id": id})
}

// Attach attaches a disk out of band, creating it in the instance's zone if it does not exist. It
// does not wait for a slow or held transition.
func (driver *Driver) Attach(t testing.TB, instance, disk string) {
	t.Helper()
	driver.control(t, "Cloud/Attach", Fields{"instance": instance, "disk": disk})
}

// Detach detaches a disk out of band, even if the CO attached it. It does not wait for a slow or
// held transition.
func (driver *Driver) Detach(t testing.TB, instance, disk string) {
	t.Helper()
	driver.control(t, "Cloud/Detach", Fields{"instance": instance, "disk": disk})
}

// Attachments returns the attachments that match the conditions "instance" and "disk", or all of
// them if conditions is nil.
func (driver *Driver) Attachments(t testing.TB, conditions Fields) []Attachment {
	t.Helper()
	return list[Attachment](t, driver, "Cloud/ListAttachments", "attachments", encode(t, conditions))
}

// list returns the items in one field of every page of a List RPC.
func list[T any](t testing.TB, driver *Driver, method, field string, request Fields) []T {
	t.Helper()
	var items []T
	for {
		page := driver.control(t, method, request)
		items = append(items, decode[[]T](t, page[field])...)
		if request["page_token"] = page["next_page_token"]; request["page_token"] == "" {
			return items
		}
	}
}
