package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"hyperkv/internal/config"
)

// The functions of this file add the cure to the errors that a first start meets most often.

// explainClientPort names the settings behind an error of the listeners for clients.
func explainClientPort(err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%w: stop the program that listens there, or set another port (or tls_port, or unixsocket)", err)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("%w: host (bind) names an address that this machine does not have; write - before an address that may be missing", err)
	case errors.Is(err, fs.ErrPermission): // such as a port below 1024
		return config.Invalid(err)
	}
	return err
}

// explainAdminPort names the settings behind an error of the HTTP port, which is open by default.
func explainAdminPort(err error) error {
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return fmt.Errorf("%w: metrics_host names an address that this machine does not have", err)
	}
	if errors.Is(err, fs.ErrPermission) {
		err = config.Invalid(err)
	}
	return fmt.Errorf("%w: this is the admin port, for metrics, health pages and the console; set another metrics_port, or 0 for none", err)
}

// explainDataDir names the user of the process if a file of the data directory is closed to that user, as in a
// volume that another image has written.
func explainDataDir(err error, dir string) error {
	denied, isPath := errors.AsType[*fs.PathError](err)
	if !isPath || !errors.Is(err, fs.ErrPermission) {
		return err
	}
	file, _ := filepath.Abs(denied.Path)
	if dir, _ = filepath.Abs(dir); dir == "" || !strings.HasPrefix(file, dir) {
		return err
	}
	return fmt.Errorf("%w: the server runs as uid %d, gid %d; give data_dir %s to that user, or run the server as the folder's owner",
		err, os.Geteuid(), os.Getegid(), dir)
}
