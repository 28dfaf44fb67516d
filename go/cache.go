package mockdriver

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// dependOn makes `go test` discard a cached result when a scenario file changes. Go notices only the
// files that the test process opens, and otherwise only the server would open this one.
func dependOn(t testing.TB, path string) {
	if path == "" {
		return
	}
	if suite, found := t.(*suiteT); found {
		suite.addInput(path)
	}
	// Opening a named pipe would block, or take its writer away from the server.
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		if file, err := os.Open(path); err == nil {
			file.Close()
		}
	}
}

// reportInputs tells `go test` about files that were opened outside m.Run, which it does not notice.
//
// It adds them to the list that m.Run has written. Go caches no result if it cannot parse that list.
func reportInputs(paths []string) error {
	option := flag.Lookup("test.testlogfile")
	if option == nil || option.Value.String() == "" || len(paths) == 0 {
		return nil
	}
	list, err := os.OpenFile(option.Value.String(), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer list.Close()
	for _, path := range paths {
		if _, err := fmt.Fprintln(list, "open", path); err != nil {
			return err
		}
	}
	return nil
}

// absolute returns a path that stays valid if the test changes its directory. "" stays "".
func absolute(path string) string {
	if resolved, err := filepath.Abs(path); err == nil && path != "" {
		return resolved
	}
	return path
}
