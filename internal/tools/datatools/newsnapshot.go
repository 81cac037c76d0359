package datatools

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/tools/remote"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	snapshots "hyperkv/persist/snapshot"
)

// newSnapshot asks the server that uses a data directory for a snapshot, and copies that.
func (c *copier) newSnapshot(from *Source, to string, server *datadir.Holder) (none Gaps, err error) {
	source := filepath.Join(from.Dir, datadir.Snapshots)
	all, damaged, err := snapshots.List(disk.Reading{}, source)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // one may go while it is read
		return none, err
	}
	before := snapshots.NewestNumber(all, damaged)
	conn, err := connect(c.ctx, server, from.Who, from.Secure)
	if err != nil {
		return none, err
	}
	defer conn.Close()
	info, err := remote.Ask(conn, "INFO", "server", "cluster")
	if err != nil {
		return none, err
	}
	if strings.Contains(info.Text(), "\ncluster_enabled:1") {
		return from.saveCluster(c.ctx, conn, filepath.Join(to, datadir.Snapshots))
	}
	watchSave(c.meter, source, all)
	if err := save(c.ctx, conn); err != nil {
		return none, err
	}
	return none, c.newestSnapshot(source, filepath.Join(to, datadir.Snapshots), before)
}

// replyPatience is how long a server may take to answer what takes no time.
const replyPatience = 10 * time.Second

// connect connects to a server, and makes sure that it is the one.
func connect(ctx context.Context, server *datadir.Holder, who remote.Login, secure func(address string) (*tls.Config, error)) (*client.Conn, error) {
	var errs []error
	for _, a := range server.Addresses {
		s := remote.Server{Network: a.Network, Address: a.Address}
		if a.TLS {
			config, err := secure(a.Address)
			if err == nil && config == nil {
				err = errors.New("clients speak TLS there: use --tls, and --cacert, --cert and --key as redis-cli does")
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", a.Address, err))
				continue
			}
			s.TLS = config
		}
		conn, err := remote.Dial(ctx, s, who, replyPatience)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", a.Address, err))
			continue
		}
		reply, err := remote.Ask(conn, "INFO", "server")
		switch {
		case err != nil:
		case reply.Err() != nil:
			err = fmt.Errorf("INFO was answered with %q", remote.Line(reply))
			if strings.HasPrefix(reply.Text(), "NOAUTH") {
				err = errors.New("the server wants a password: use --password or HYPERKV_AUTH_PASSWORD")
			}
		case runID(reply.Text()) != server.RunID:
			err = errors.New("another server answers there")
		default:
			return conn, nil
		}
		conn.Close()
		errs = append(errs, fmt.Errorf("%s: %w", a.Address, err))
	}
	return nil, fmt.Errorf("the server (%s) was not reached: %w", server, errors.Join(errs...))
}

// runID is what INFO says of it.
func runID(info string) string {
	for lines := bufio.NewScanner(strings.NewReader(info)); lines.Scan(); {
		if id, found := strings.CutPrefix(lines.Text(), "run_id:"); found {
			return strings.TrimSpace(id)
		}
	}
	return ""
}

// save asks for a snapshot of what is there now, and returns when it is written. A server
// that is loading is waited for, and so is a snapshot that is being taken.
func save(ctx context.Context, server *client.Conn) error {
	server.SetPatience(0) // it takes as long as it takes
	for {
		reply, err := remote.Ask(server, "SAVE")
		if err != nil {
			return errors.Join(ctx.Err(), err)
		}
		switch line := remote.Line(reply); {
		case line == "+OK":
			return nil
		case line != "-ERR Background save already in progress" && !strings.HasPrefix(line, "-LOADING "):
			return fmt.Errorf("SAVE was answered with %q: the server's log says more", line)
		}
		select { // the one under way began before, or not all of the data is there yet
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// newestAttempts is how often a snapshot may be replaced while it is copied.
const newestAttempts = 20

// newestSnapshot copies the newest snapshot, which has to be newer than the one with the number
// before, as one that stands for itself.
func (c *copier) newestSnapshot(from, to string, before uint64) (err error) {
	for range newestAttempts {
		if err := errors.Join(os.RemoveAll(to), os.Mkdir(to, 0o750)); err != nil {
			return err
		}
		var all []snapshots.Manifest
		if all, _, err = snapshots.List(disk.Reading{}, from); err == nil {
			if len(all) == 0 || all[0].Number <= before {
				return fmt.Errorf("the server has written a snapshot, and not to %s", from)
			}
			m := all[0]
			m.Journal = nil
			c.linked = 0
			c.meter.Begin("copying", m.Bytes)
			err = c.snapshot(&m, from, to)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return err
}
