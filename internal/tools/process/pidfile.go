package process

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"

	"golang.org/x/sys/unix"
)

var errPIDFileInUse = errors.New("a running server uses it")

// writePIDFile writes and locks the file. It returns what removes the file again, unless another
// process has taken it over. The file of a running server stays as it is, with errPIDFileInUse.
func writePIDFile(path string) (remove func(), err error) {
	if err := requirePIDFile(path); err != nil {
		return nil, fmt.Errorf("pid_file: %w", err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return nil, fmt.Errorf("pid_file: %w", err)
	}
	pid := strconv.Itoa(os.Getpid()) + "\n"
	info, err := f.Stat()
	if err == nil && info.Mode().IsRegular() && unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) == unix.EWOULDBLOCK {
		err = errPIDFileInUse
	}
	if err == nil {
		err = os.WriteFile(path, []byte(pid), 0o644) // by name: a server that was ending may have just removed f
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("pid_file: %w", err)
	}
	return func() {
		defer f.Close()
		if now, err := os.ReadFile(path); err == nil && string(now) == pid {
			_ = os.Remove(path)
		}
	}, nil
}

// pidFileText matches a PID file, also one that a loss of power has left empty or filled with zero bytes.
var pidFileText = regexp.MustCompile(`^[\s\x00]*\d{0,10}[\s\x00]*$`)

const pidFileBytesMax = 64

// requirePIDFile returns an error if a file exists that holds anything but a PID, so that a mistaken path destroys nothing.
func requirePIDFile(path string) error {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil // writing it reports what is wrong
	}
	if info.Size() <= pidFileBytesMax {
		if text, err := os.ReadFile(path); err != nil || pidFileText.Match(text) {
			return nil
		}
	}
	return fmt.Errorf("%s exists and holds no PID, so it is not overwritten: name another file, or remove this one", path)
}
