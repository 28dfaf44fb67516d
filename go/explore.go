package mockdriver

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
)

// runSocketVariable names the socket on which `mockdriver explore` provides servers to its command.
const runSocketVariable = "MOCKDRIVER_RUN_SOCKET"

// endedTests has the names of the tests that sent a request and have ended. With -count, a name recurs.
var endedTests sync.Map

// exploreResponse has an endpoint, a reason to skip, an error, or nothing.
type exploreResponse struct {
	Endpoint string `json:"endpoint"`
	Log      string `json:"log"`
	Skip     string `json:"skip"`
	Error    string `json:"error"`
}

// exploredServer returns the server that `mockdriver explore` has prepared for this test, or nil if
// the test should use its own. That server holds explore's fault, so it is never reset or stopped.
func exploredServer(t testing.TB, options []string) *server {
	t.Helper()
	socket := os.Getenv(runSocketVariable)
	if socket == "" {
		return nil
	}
	name := t.Name()
	t.Cleanup(func() { endedTests.Store(name, true) })
	response, err := requestServer(socket, name, options)
	switch {
	case errors.Is(err, syscall.ENOENT), errors.Is(err, syscall.ECONNREFUSED):
		return nil // A process that outlives its run still has the variable.
	case err != nil:
		t.Fatalf("no response from mockdriver explore at %s=%q: %v", runSocketVariable, socket, err)
	case response.Error != "":
		t.Fatal(response.Error)
	case response.Skip != "":
		t.Skip(response.Skip)
	case response.Endpoint == "":
		return nil
	}
	explored := &server{endpoint: response.Endpoint, explored: true, logPath: response.Log}
	check(t, explored.connect())
	t.Cleanup(explored.stop) // closes only the connection
	return explored
}

// requestServer exchanges one line of JSON with `mockdriver explore`.
func requestServer(socket, test string, options []string) (response exploreResponse, err error) {
	directory, err := os.Getwd()
	if err != nil {
		return response, fmt.Errorf("cannot get the working directory: %w", err)
	}
	connection, err := net.Dial("unix", socket)
	if err != nil {
		return response, err
	}
	defer connection.Close()
	arguments := append([]string{}, options...) // nil would be encoded as null
	request := Fields{"test": test, "directory": directory, "arguments": arguments}
	if _, ended := endedTests.Load(test); ended {
		request["repeated"] = true
	}
	if err := json.NewEncoder(connection).Encode(request); err != nil {
		return response, err
	}
	err = json.NewDecoder(connection).Decode(&response)
	return response, err
}
