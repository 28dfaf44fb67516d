package mockdriver

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
)

// minimumVersion is the oldest program that has every RPC and field that this module uses.
const minimumVersion = "0.6.0"

var versionPattern = regexp.MustCompile(`^(?:mockdriver )?((\d+)\.(\d+)\.(\d+)\S*)`)

// checkVersion returns an error if the program is too old. text is its version, the output of
// --version, or the first line of its banner. Any other text, as from a wrapper script, is accepted.
func checkVersion(program, text string) error {
	version, numbers := parseVersion(text)
	if _, minimum := parseVersion(minimumVersion); version == "" || slices.Compare(numbers, minimum) >= 0 {
		return nil
	}
	return fmt.Errorf("this Go module needs mockdriver %s or newer, but %s is version %s; "+
		"install the program from the same commit as the module", minimumVersion, program, version)
}

func parseVersion(text string) (version string, numbers []int) {
	match := versionPattern.FindStringSubmatch(text)
	if match == nil {
		return "", nil
	}
	for _, digits := range match[2:] {
		number, _ := strconv.Atoi(digits)
		numbers = append(numbers, number)
	}
	return match[1], numbers
}

// checkProgramVersion is for a program that did not start, perhaps because a flag is newer than it.
func checkProgramVersion(program string) error {
	ctx, cancel := context.WithTimeout(context.Background(), housekeepingTimeout)
	defer cancel()
	output, _ := exec.CommandContext(ctx, program, "--version").Output()
	return checkVersion(program, string(output))
}
