package mockdriver

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// maxTempDirBytes keeps the path of a server's socket within 103 bytes, the limit on macOS.
const maxTempDirBytes = 103 - len("/mockdriver-4294967295/csi.sock")

// cleanupScript waits for the end of its input, and removes the directory $1. It never removes
// recursively, which could delete the files of a mounted volume. If anything but the server's own
// files is left, the program $2 unmounts the volumes and removes the rest, or says why it cannot.
const cleanupScript = `trap '' HUP INT TERM; read -r line
command -p rm -f -- "$1/log" "$1/csi.sock" "$1/calls" "$1/faults"
command -p rmdir -- "$1" 2>/dev/null || [ ! -e "$1" ] || exec "$2" serve --remove-private-directory "$1"`

// privateDirectory is a temporary directory that is removed once every process has closed inUse.
//
// Go runs no code when a test binary exits, times out or is killed, so a shell does the waiting.
type privateDirectory struct {
	path  string
	inUse *os.File
	shell *exec.Cmd
}

// newPrivateDirectory creates a directory in TMPDIR, or in /tmp if TMPDIR is too long for a socket.
func newPrivateDirectory(program string) (*privateDirectory, error) {
	parent := absolute(os.TempDir())
	if len(parent) > maxTempDirBytes {
		parent = "/tmp"
	}
	path, err := os.MkdirTemp(parent, "mockdriver-")
	if err != nil {
		return nil, err
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		os.Remove(path)
		return nil, err
	}
	defer reader.Close()
	shell := exec.Command("/bin/sh", "-c", cleanupScript, "mockdriver-cleanup", path, program)
	// `go test` reads the binary's output to its end, so it also waits for the shell.
	shell.Stdin, shell.Stderr = reader, originalStderr
	if err := shell.Start(); err != nil {
		writer.Close()
		os.Remove(path)
		return nil, fmt.Errorf("cannot start the shell that removes %s: %w", path, err)
	}
	return &privateDirectory{path: path, inUse: writer, shell: shell}, nil
}

// remove closes this process's copy of inUse, and waits for the removal.
func (directory *privateDirectory) remove() {
	// The newline ends the wait even if a child of the server still has the file open.
	directory.inUse.WriteString("\n")
	directory.inUse.Close()
	directory.shell.Wait()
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
