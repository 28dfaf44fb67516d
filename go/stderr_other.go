//go:build !unix

package mockdriver

import "os"

// No server can start here, but a package that imports this one must still compile.
var originalStderr = os.Stderr
