package comparison

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"hyperkv/bench/internal/generator"
)

const (
	// replicaBufferMax is how much of the stream a primary keeps for a replica that lags. A replica
	// that lags more is disconnected and syncs again, which fails the run with errResynced.
	replicaBufferMax = "2gb"
	// replicaPoll is how often a replica is asked whether it has caught up.
	replicaPoll = 2 * time.Millisecond
)

var errResynced = errors.New("the replica fell behind and needed a full sync")

// attachReplica starts a second server like the primary and waits until it replicates. The replica
// is stopped with the primary.
func (p *process) attachReplica(ctx context.Context) (err error) {
	if err := p.configure(ctx, "client-output-buffer-limit", "replica "+replicaBufferMax+" 0 0"); err != nil {
		return err
	}
	if p.server.Brand != HyperKV {
		if err := p.configure(ctx, "repl-diskless-sync-delay", "0"); err != nil {
			return err
		}
	}
	s := p.server
	s.replicated, s.cpus = false, s.replicaCPUs
	if p.replica, err = start(ctx, s); err != nil {
		return err
	}
	c, err := p.replica.control(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	host, port, err := net.SplitHostPort(p.target.Address)
	if err != nil {
		return err
	}
	if _, err := c.Do("REPLICAOF", host, port); err != nil {
		return fmt.Errorf("REPLICAOF on %s: %w", s.Name, err)
	}
	return p.awaitReplica(ctx)
}

// awaitReplica waits until the replica has applied all that the primary has written.
func (p *process) awaitReplica(ctx context.Context) error {
	primary, err := p.control(ctx)
	if err != nil {
		return err
	}
	defer primary.Close()
	replica, err := p.replica.control(ctx)
	if err != nil {
		return err
	}
	defer replica.Close()
	for began := time.Now(); time.Since(began) < controlTimeout; {
		written, err := infoFields(primary, "replication")
		if err != nil {
			return err
		}
		applied, err := infoFields(replica, "replication")
		if err != nil {
			return err
		}
		syncs, err := infoNumber(primary, "stats", "sync_full")
		if err != nil {
			return err
		}
		if syncs > 1 {
			return errResynced
		}
		if applied["master_link_status"] == "up" && applied["slave_repl_offset"] == written["master_repl_offset"] {
			return nil
		}
		if err := generator.Sleep(ctx, replicaPoll); err != nil {
			return err
		}
	}
	return fmt.Errorf("the replica has not caught up within %v", controlTimeout)
}

// pids are the server's process and its replica's.
func (p *process) pids() []int {
	if p.replica != nil {
		return []int{p.pid, p.replica.pid}
	}
	return []int{p.pid}
}
