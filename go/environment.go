package mockdriver

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

const (
	settingPrefix = "MOCKDRIVER_"
	programHint   = "put mockdriver on PATH, or set MOCKDRIVER to the absolute path of the program"
)

// findProgram returns the path of the mockdriver program.
func findProgram() (string, error) {
	name, source := os.Getenv("MOCKDRIVER"), "cannot run the program in MOCKDRIVER"
	if name == "" {
		name, source = "mockdriver", "cannot find mockdriver"
	}
	path, err := exec.LookPath(name)
	if err != nil {
		return "", fmt.Errorf("%s: %w; %s", source, err, programHint)
	}
	return path, nil
}

// serverEnvironment returns the environment for `mockdriver serve`.
func serverEnvironment() []string {
	// An inherited value would move the control API to another server's address.
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, settingPrefix+"CONTROL_ENDPOINT=")
	})
}

func isSetting(variable string) bool {
	return strings.HasPrefix(variable, settingPrefix)
}

// settings returns the MOCKDRIVER_* variables of an environment, sorted.
func settings(environment []string) []string {
	found := slices.DeleteFunc(slices.Clone(environment), func(variable string) bool {
		return !isSetting(variable)
	})
	slices.Sort(found)
	return found
}

// settingNames omits the values, because one may be a token.
func settingNames(environment []string) []string {
	names := settings(environment)
	for index, variable := range names {
		names[index], _, _ = strings.Cut(variable, "=")
	}
	return names
}

// optionValue returns the value of a flag such as "scenario" or of its variable, or "" if neither is set.
func optionValue(options []string, name string) string {
	value := os.Getenv(settingPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_")))
	for index, option := range options {
		if joined, found := strings.CutPrefix(option, "--"+name+"="); found {
			value = joined
		} else if index > 0 && options[index-1] == "--"+name {
			value = option
		}
	}
	return value
}
