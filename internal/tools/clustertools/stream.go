package clustertools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/topology"
)

// AwaitFollowers returns when each follower of the cluster has confirmed all writes that were acknowledged before the call. If addresses are
// named, only those count, and each has to be connected.
func (t *Tool) AwaitFollowers(ctx context.Context, named ...string) error {
	s, err := t.status()
	if err != nil {
		return err
	}
	var connected, followers []string
	for _, n := range s.Topology.Nodes {
		collector, report := t, s.Reports[n.ID]
		if n.ID != s.Self.ID {
			collector = &Tool{Dial: func(string) (*client.Conn, error) { return t.Dial(n.ClientAddress(t.TLS)) }}
			defer collector.Close()
		}
		if report.Reachable { // a follower may have come or gone since that report
			if own, err := collector.status(); err == nil {
				report = own.Reports[n.ID]
			}
		}
		if report.Stream == nil {
			continue
		}
		var own []string
		for _, f := range report.Stream.Followers {
			if connected = append(connected, f.Address); len(named) == 0 || slices.Contains(named, f.Address) {
				own = append(own, f.Address)
			}
		}
		if err := collector.awaitOwnFollowers(ctx, slices.Clone(own)); err != nil {
			return fmt.Errorf("node %s: %w", topology.Name(n.ID), err)
		}
		followers = append(followers, own...)
	}
	if connected == nil {
		return errors.New("the cluster has no follower: send one REPLICAOF with the address of a node")
	}
	for _, address := range named {
		if !slices.Contains(followers, address) {
			return fmt.Errorf("%s does not follow the cluster at present: see master_link_status in its INFO. Connected: %s", address, strings.Join(connected, ", "))
		}
	}
	return t.done(nil, "All earlier writes have reached %s.", strings.Join(followers, " and "))
}

// awaitOwnFollowers goes by the node's own clock, as the marks do.
func (t *Tool) awaitOwnFollowers(ctx context.Context, late []string) error {
	for began := int64(0); len(late) > 0; time.Sleep(pollEvery) {
		s, err := t.status()
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return fmt.Errorf("%s has not confirmed all writes yet: %w", late[0], err)
		}
		stream := s.Reports[s.Self.ID].Stream
		if began == 0 && !slices.ContainsFunc(late, stream.Has) {
			return errors.New("its follower has gone")
		} else if stream == nil {
			continue
		}
		began = cmp.Or(began, stream.NowMillis)
		for _, f := range stream.Followers {
			if f.Diverged && slices.Contains(late, f.Address) {
				return fmt.Errorf("%s could not apply some writes: see its server log", f.Address)
			} else if f.MarkMillis > began {
				late = slices.DeleteFunc(late, func(address string) bool { return address == f.Address })
			}
		}
	}
	return nil
}

// describeFollowers has a line for each follower of the cluster, and for each import.
func describeFollowers(w io.Writer, s *topology.Status) {
	followers, _ := s.FollowerLines()
	for _, line := range append(followers, s.ImportLines()...) {
		fmt.Fprintln(w, line)
	}
}
