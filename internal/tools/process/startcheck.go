package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"hyperkv/internal/config"
	"hyperkv/internal/tlsconfig"
	"hyperkv/netio"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
)

// CheckStart warns of what a start with a configuration would stumble over if this user began it
// here and now. It leaves everything as it is.
func CheckStart(ctx context.Context, c *config.Config, log *slog.Logger) {
	fails := func(setting string, err error) {
		if err != nil {
			log.Warn(fmt.Sprintf("a start here would fail now: %s: %v", setting, err))
		}
	}
	TryPlaces(ctx, c, log, fails)
	fails("max_connections", fitConnections(c, log))
	warnOpen(c, log)
	warnRedisData(c, log)
}

// TryPlaces tries the files, folders and ports that a start needs, and tells fails what has come of each setting: nil
// if nothing is in the way.
func TryPlaces(ctx context.Context, c *config.Config, log *slog.Logger, fails func(setting string, err error)) {
	if c.LogFile != "" {
		fails("log_file", canLog(c.LogFile))
	}
	if c.PIDFile != "" && !c.PIDFileIsOptional() {
		fails("pid_file", cmp.Or(canWrite(c.PIDFile), requirePIDFile(c.PIDFile)))
	}
	if c.StorageBackend != backend.Memory {
		_, err := backend.Find(c.StorageBackend)
		fails("storage_backend", err)
	}
	if c.AOFEnabled || c.SnapshotEnabled || c.StorageBackend != backend.Memory || datadir.HoldsData(c.DataDir) {
		fails("data_dir", canKeepData(c.DataDir))
	}
	if c.UnixSocket != "" {
		fails("unixsocket", canListenAt(ctx, c.UnixSocket))
	}
	plain, secure := c.Ports()
	ports := netio.Options{Hosts: strings.Fields(c.Host), Port: plain, TLSPorts: secure, Log: log}
	refused, free := netio.TryPorts(ctx, ports)
	defer free()
	for _, err := range refused {
		fails("port", err)
	}
	if len(secure) > 0 {
		settings := tlsconfig.Named(c.Text, true)
		_, err := settings.Load()
		fails("TLS", err)
	}
	if port, _ := strconv.Atoi(c.Text("sentinel_port")); port != 0 {
		fails("sentinel_port", c.CheckSentinel())
		refused, free := netio.TryPorts(ctx, netio.Options{Hosts: ports.Hosts, Port: port, Log: log})
		defer free()
		for _, err := range refused {
			fails("sentinel_port", err)
		}
	}
	if c.EnableMetrics && c.MetricsPort > 0 {
		refused, free := netio.TryPorts(ctx, netio.Options{Hosts: []string{c.MetricsHost}, Port: c.MetricsPort, Log: log})
		defer free()
		for _, err := range refused {
			fails("metrics_port", err)
		}
	}
}

// canLog says why a log file cannot be written, or made together with its folder.
func canLog(path string) error {
	if _, err := os.Stat(filepath.Dir(path)); errors.Is(err, fs.ErrNotExist) {
		return canMakeFolder(filepath.Dir(path))
	}
	return canWrite(path)
}

// canWrite says why a file cannot be written, or made.
func canWrite(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		return f.Close()
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return canMakeIn(filepath.Dir(path))
}

// canMakeIn says why nothing new can be put into a folder.
func canMakeIn(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("there is no folder %s", dir)
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is no folder", dir)
	}
	if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("folder %s: %w", dir, err)
	}
	return nil
}

// canKeepData says why a server cannot use a data directory, which it makes if need be.
func canKeepData(dir string) error {
	if _, err := os.Stat(dir); err == nil {
		lock, err := datadir.TakeToRead(dir)
		if err != nil {
			return err
		}
		lock.Release()
	}
	return canMakeFolder(dir)
}

// canMakeFolder is canMakeIn for a folder that is made if need be, with the folders above it.
func canMakeFolder(dir string) error {
	for {
		_, err := os.Stat(dir)
		if above := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && above != dir {
			dir = above
			continue
		}
		return canMakeIn(dir)
	}
}

// canListenAt says why there cannot be a Unix socket at a path.
func canListenAt(ctx context.Context, path string) error {
	if longest := len(unix.RawSockaddrUnix{}.Path) - 1; len(path) > longest {
		return fmt.Errorf("the path of a socket has at most %d bytes, and %s has %d", longest, path, len(path))
	}
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return canMakeIn(filepath.Dir(path))
	case err != nil:
		return err
	case info.Mode()&fs.ModeSocket == 0:
		return fmt.Errorf("%s is there, and is no socket", path)
	}
	d := net.Dialer{Timeout: time.Second}
	c, err := d.DialContext(ctx, "unix", path)
	if err != nil { // left behind
		return canMakeIn(filepath.Dir(path))
	}
	return errors.Join(fmt.Errorf("%s: %w", path, unix.EADDRINUSE), c.Close())
}
