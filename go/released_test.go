package mockdriver

import (
	"testing"
	"time"

	"google.golang.org/grpc"
)

// The functions and methods of 0.3.0. This file stops compiling if a signature changes, so do not
// edit a line to make a test pass.
var (
	_ func(*Barrier, testing.TB)                               = (*Barrier).Release
	_ func(*Barrier, testing.TB, int)                          = (*Barrier).WaitFor
	_ func(int) Count                                          = AtLeast
	_ func(int) Count                                          = AtMost
	_ func(int) Count                                          = Exactly
	_ func() Count                                             = Never
	_ func(testing.TB, ...string) *Driver                      = Reuse
	_ func(testing.TB, ...string) *Driver                      = ReuseStrict
	_ func(testing.TB, ...string) *Driver                      = Start
	_ func(testing.TB, ...string) *Driver                      = StartStrict
	_ func(*Driver, testing.TB, Disk) Disk                     = (*Driver).AddDisk
	_ func(*Driver, testing.TB, string, Fields) *Fault         = (*Driver).AddFault
	_ func(*Driver, testing.TB, Instance) Instance             = (*Driver).AddInstance
	_ func(*Driver, testing.TB, string, int)                   = (*Driver).AddNetworkInterfaces
	_ func(*Driver, testing.TB, string, string)                = (*Driver).Attach
	_ func(*Driver, testing.TB, Fields) []Attachment           = (*Driver).Attachments
	_ func(*Driver, testing.TB, string, string) map[string]any = (*Driver).Call
	_ func(*Driver, testing.TB, string, Fields) []Call         = (*Driver).Calls
	_ func(*Driver, testing.TB, string, string)                = (*Driver).Detach
	_ func(*Driver, testing.TB, string) Disk                   = (*Driver).Disk
	_ func(*Driver, testing.TB) []Disk                         = (*Driver).Disks
	_ func(*Driver, testing.TB, string, Fields, Count)         = (*Driver).ExpectCalls
	_ func(*Driver, testing.TB, Fields)                        = (*Driver).ExpectNoLeaks
	_ func(*Driver, testing.TB, ...Fields)                     = (*Driver).ExpectOrder
	_ func(*Driver, testing.TB, string, Fields) *Barrier       = (*Driver).Hold
	_ func(*Driver, testing.TB, string) Instance               = (*Driver).Instance
	_ func(*Driver, testing.TB, string)                        = (*Driver).LoadScenario
	_ func(*Driver, testing.TB) int64                          = (*Driver).Mark
	_ func(*Driver, testing.TB, string)                        = (*Driver).RebootInstance
	_ func(*Driver, testing.TB, string)                        = (*Driver).RemoveDisk
	_ func(*Driver, testing.TB, string)                        = (*Driver).RemoveInstance
	_ func(*Driver, testing.TB, string, int)                   = (*Driver).RemoveNetworkInterfaces
	_ func(*Driver, testing.TB, ...string)                     = (*Driver).Reset
	_ func(*Driver, testing.TB, string, int)                   = (*Driver).SetSlots
	_ func(*Driver, testing.TB, string)                        = (*Driver).StartInstance
	_ func(*Driver, testing.TB, string)                        = (*Driver).StopInstance
	_ func(*Driver, testing.TB, Fields) []Event                = (*Driver).Timeline
	_ func(*Driver, testing.TB, Fields)                        = (*Driver).VerifyRules
	_ func(*Driver, testing.TB, string, Fields, int)           = (*Driver).WaitForCalls
	_ func(Event) string                                       = Event.String
	_ func(*Fault, testing.TB) int64                           = (*Fault).Acted
	_ func(*Fault, testing.TB)                                 = (*Fault).Remove
)

// The fields and map types of 0.3.0.
var (
	_ *string            = &new(Attachment).Disk
	_ *string            = &new(Attachment).Instance
	_ *string            = &new(Attachment).State
	_ *bool              = &new(Attachment).OutOfBand
	_ *int64             = &new(Call).Sequence
	_ *time.Time         = &new(Call).Start
	_ *string            = &new(Call).RPC
	_ *string            = &new(Call).NodeID
	_ *map[string]any    = &new(Call).Request
	_ *map[string]any    = &new(Call).Response
	_ *string            = &new(Call).Code
	_ *string            = &new(Call).Message
	_ *bool              = &new(Call).TimedOut
	_ *[]string          = &new(Call).Faults
	_ *[]string          = &new(Call).Violations
	_ *[]string          = &new(Call).Warnings
	_ *string            = &new(Disk).ID
	_ *string            = &new(Disk).Type
	_ *string            = &new(Disk).Zone
	_ *int               = &new(Disk).SizeGiB
	_ *int               = &new(Disk).MaxAttachments
	_ *bool              = &new(Disk).Boot
	_ *map[string]string = &new(Disk).Tags
	_ *[]string          = &new(Disk).Instances
	_ *string            = &new(Driver).Endpoint
	_ **grpc.ClientConn  = &new(Driver).Conn
	_ *string            = &new(Event).Kind
	_ *time.Time         = &new(Event).Time
	_ *string            = &new(Event).RPC
	_ *string            = &new(Event).Summary
	_ *string            = &new(Event).VolumeID
	_ *string            = &new(Event).NodeID
	_ **Call             = &new(Event).Call
	_ *string            = &new(Fault).Name
	_ *string            = &new(Instance).ID
	_ *string            = &new(Instance).Type
	_ *string            = &new(Instance).Zone
	_ *string            = &new(Instance).State
	_ *string            = &new(Instance).BootDisk
	_ *[]string          = &new(Instance).NetworkInterfaces
	_ *map[string]string = &new(Instance).Topology
	_ **int              = &new(Instance).Slots
	_ *int               = &new(Instance).SlotUsers
	_ map[string]any     = Fields{}
)

// The functions and methods that 0.4.0 added.
var (
	_ func(*Barrier, testing.TB, int, time.Duration)                = (*Barrier).WaitForWithin
	_ func(*Driver, testing.TB)                                     = (*Driver).BeginTest
	_ func(*Driver, testing.TB, string, Fields, int, time.Duration) = (*Driver).WaitForCallsWithin
	_ func(*testing.M, func(testing.TB)) int                        = RunTests
)

// The functions and methods that 0.6.0 added.
var (
	_ func(testing.TB, string) *Driver           = Connect
	_ func(testing.TB, string) *Driver           = ConnectStrict
	_ func(*Driver, testing.TB, string) []string = (*Driver).Fill
	_ func(*Driver, testing.TB)                  = (*Driver).RemoveLeftovers
)
