//go:build unix

package mockdriver

import (
	"os"
	"syscall"
)

// originalStderr is the standard error with which the test binary started.
//
// In parallel, Ginkgo points descriptor 2 at a new pipe for each step, and waits for that pipe to
// close. A process that outlives the step must not inherit it.
var originalStderr = copyStderr()

func copyStderr() *os.File {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	descriptor, err := syscall.Dup(syscall.Stderr)
	if err != nil {
		return os.Stderr
	}
	syscall.CloseOnExec(descriptor)
	return os.NewFile(uintptr(descriptor), "stderr")
}
