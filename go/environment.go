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

// exclusiveSettings lists the variables that name a port, socket or file that only one server can
// use, each with the variables that are valid only together with it.
var exclusiveSettings = map[string][]string{
	"AGENTS":                   {"AGENT_TOKEN_FILE", "AGENT_SERVICE_ACCOUNT", "AGENT_TLS_CERT", "AGENT_TLS_KEY"},
	"DASHBOARD":                {"DASHBOARD_TOKEN"},
	"HEALTH":                   nil,
	"KUBELET_REGISTRATION_DIR": {"KUBELET_CSI_SOCKET"},
	"METRICS":                  nil,
	"NODE_SOCKET_DIR":          {"NODES"},
	"READY_FILE":               nil,
	"STATE":                    {"RESET_STATE"},
	"VOLUMES_DIR":              nil,
}

// inheritedEnvironment tells the variables of the user's shell from those that a test has set.
var inheritedEnvironment = os.Environ()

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

// serverEnvironment returns the environment for `mockdriver serve`. It omits the exclusive settings
// of the user's shell, which belong to another server.
func serverEnvironment() []string {
	// The helpers expect the control API on the CSI endpoint.
	omitted := []string{"CONTROL_ENDPOINT"}
	for name, dependents := range exclusiveSettings {
		variable := settingPrefix + name + "=" + os.Getenv(settingPrefix+name)
		if slices.Contains(inheritedEnvironment, variable) {
			omitted = append(append(omitted, name), dependents...)
		}
	}
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		setting, found := strings.CutPrefix(name, settingPrefix)
		return found && slices.Contains(omitted, setting)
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
