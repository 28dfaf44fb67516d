package mockdriver

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// housekeepingTimeout keeps a hung server from blocking a failure report or the pool.
const housekeepingTimeout = 20 * time.Second

// server is a `mockdriver serve` process, which may serve several tests in turn.
type server struct {
	endpoint string
	explored bool // whether `mockdriver explore` owns the process

	logPath  string
	logStart int // the offset at which the current test's part of the log starts

	// connection is separate from Driver.Conn, because the test may close that.
	connection *grpc.ClientConn
	services   sync.Map // method descriptors by service name

	cleanups []func()
}

// startServer runs `mockdriver serve` in a temporary directory and waits until it is ready.
func startServer(options []string) (*server, error) {
	started := &server{}
	if err := started.launch(options); err != nil {
		started.stop()
		return nil, err
	}
	return started, nil
}

func (server *server) launch(options []string) error {
	program, err := findProgram()
	if err != nil {
		return err
	}
	// t.TempDir() can exceed the 107-byte limit on socket paths.
	directory, err := os.MkdirTemp("", "mockdriver-")
	if err != nil {
		return err
	}
	inUse, err := server.removeWhenUnused(directory, program)
	if err != nil {
		os.Remove(directory)
		return err
	}
	socket := filepath.Join(directory, "csi.sock")
	server.endpoint, server.logPath = "unix://"+socket, filepath.Join(directory, "log")
	log, err := os.Create(server.logPath)
	if err != nil {
		return err
	}
	defer log.Close()

	process := exec.Command(program,
		append([]string{"serve", "--endpoint", socket, "--until-stdin-closes"}, options...)...)
	process.Env, process.Stderr, process.ExtraFiles = serverEnvironment(), log, []*os.File{inUse}
	stdout, err := server.run(process)
	if err != nil {
		return fmt.Errorf("cannot run %s: %w; %s", program, err, programHint)
	}
	// The server prints its first line when it is ready.
	if !bufio.NewScanner(stdout).Scan() {
		return fmt.Errorf("mockdriver failed to start with flags %q and variables %q; its log:\n%s",
			options, settingNames(process.Env), server.log())
	}
	if err := linkVolumes(directory, options); err != nil {
		return err
	}
	return server.connect()
}

// linkVolumes tells the cleanup to unmount the volumes in --volumes-dir, unless a later server or an
// agent can still use them. See VOLUMES_LINK in mockdriver/mounts/private_directory.py.
func linkVolumes(directory string, options []string) error {
	volumes := optionValue(options, "volumes-dir")
	if volumes == "" || optionValue(options, "state") != "" || optionValue(options, "agents") != "" {
		return nil
	}
	volumes, err := filepath.Abs(volumes)
	if err != nil {
		return err
	}
	return os.Symlink(volumes, filepath.Join(directory, "volumes-dir"))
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

// run starts a process that exits when its standard input closes, and returns its standard output.
func (server *server) run(process *exec.Cmd) (io.Reader, error) {
	stdin, err := process.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := process.Start(); err != nil {
		return nil, err
	}
	server.onStop(func() {
		stdin.Close()
		process.Wait()
	})
	return stdout, nil
}

// cleanupScript waits for the end of its input, and removes the directory $1. It never removes
// recursively, which could delete the files of a mounted volume. If anything but the server's own
// files is left, the program $2 unmounts the volumes and removes the rest, or says why it cannot.
const cleanupScript = `trap '' HUP INT TERM; read -r line
command -p rm -f -- "$1/log" "$1/csi.sock"
command -p rmdir -- "$1" 2>/dev/null || [ ! -e "$1" ] || exec "$2" serve --remove-private-directory "$1"`

// removeWhenUnused removes a directory once every process has closed the returned file. stop closes
// this process's copy, and waits for the removal.
//
// Go runs no code when a test binary exits, times out or is killed, so a shell does the waiting.
func (server *server) removeWhenUnused(directory, program string) (*os.File, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	shell := exec.Command("/bin/sh", "-c", cleanupScript, "mockdriver-cleanup", directory, program)
	// `go test` reads the binary's output to its end, so it also waits for the shell.
	shell.Stdin, shell.Stderr = reader, os.Stderr
	if err := shell.Start(); err != nil {
		writer.Close()
		return nil, fmt.Errorf("cannot start the shell that removes %s: %w", directory, err)
	}
	server.onStop(func() {
		// The newline ends the wait even if a child of the server still has the file open.
		writer.WriteString("\n")
		writer.Close()
		shell.Wait()
	})
	return writer, nil
}

func (server *server) onStop(cleanup func()) {
	server.cleanups = append(server.cleanups, cleanup)
}

// stop releases whatever this package has acquired for the server, in reverse order.
func (server *server) stop() {
	for index := len(server.cleanups) - 1; index >= 0; index-- {
		server.cleanups[index]()
	}
}

func (server *server) connect() (err error) {
	if server.connection, err = connect(server.endpoint); err == nil {
		server.onStop(func() { server.connection.Close() })
	}
	return err
}

func connect(endpoint string) (*grpc.ClientConn, error) {
	return grpc.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
}

// control calls an RPC such as "State/Reset" without involving a test. response may be nil.
func (server *server) control(method string, request Fields, response any) error {
	ctx, cancel := context.WithTimeout(context.Background(), housekeepingTimeout)
	defer cancel()
	text, err := json.Marshal(request)
	if err != nil {
		return err
	}
	if response == nil {
		response = &struct{}{}
	}
	return invoke(ctx, server.connection, &server.services, controlPackage+method, string(text), response)
}

// log returns what the server has logged since clearLog.
func (server *server) log() string {
	text, err := os.ReadFile(server.logPath)
	if err != nil {
		return fmt.Sprintf("unavailable: %v", err)
	}
	return string(text[min(server.logStart, len(text)):])
}

// clearLog drops everything that has been logged so far from log.
func (server *server) clearLog() error {
	if err := server.control("State/FlushLog", Fields{}, nil); err != nil {
		return err
	}
	file, err := os.Stat(server.logPath)
	if err == nil {
		server.logStart = int(file.Size())
	}
	return err
}
