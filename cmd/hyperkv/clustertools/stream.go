package clustertools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/topology"
)

// AwaitFollowers returns when each follower of the cluster has confirmed all writes that were acknowledged before the call.
func (t *Tool) AwaitFollowers(ctx context.Context) error {
	s, err := t.status()
	if err != nil {
		return err
	}
	var followers []string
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
		if report.Stream == nil || len(report.Stream.Followers) == 0 {
			continue
		}
		own, err := collector.awaitOwnFollowers(ctx)
		if err != nil {
			return fmt.Errorf("node %s: %w", topology.Name(n.ID), err)
		}
		followers = append(followers, own...)
	}
	if followers == nil {
		return errors.New("the cluster has no follower: send one REPLICAOF with the address of a node")
	}
	return t.done(nil, "All earlier writes have reached %s.", strings.Join(followers, " and "))
}

// awaitOwnFollowers goes by the node's own clock, as the marks do. It returns the addresses.
func (t *Tool) awaitOwnFollowers(ctx context.Context) ([]string, error) {
	var began int64
	for hasConfirmed := map[string]bool{}; ; time.Sleep(pollEvery) {
		s, err := t.status()
		if err != nil {
			return nil, err
		}
		if stream := s.Reports[s.Self.ID].Stream; stream != nil {
			if began == 0 {
				began = stream.NowMillis
			}
			for _, f := range stream.Followers {
				hasConfirmed[f.Address] = f.MarkMillis > began
				if f.Diverged {
					return nil, fmt.Errorf("%s could not apply some writes: see its server log", f.Address)
				}
			}
		}
		all := slices.Sorted(maps.Keys(hasConfirmed))
		switch late := slices.IndexFunc(all, func(address string) bool { return !hasConfirmed[address] }); {
		case len(all) == 0:
			return nil, errors.New("its follower has gone")
		case late < 0:
			return all, nil
		case ctx.Err() != nil:
			return nil, fmt.Errorf("%s has not confirmed all writes yet", all[late])
		}
	}
}

// describeFollowers has a line for each follower of the cluster, and for each import.
func describeFollowers(w io.Writer, s *topology.Status) {
	followers, _ := s.FollowerLines()
	for _, line := range append(followers, s.ImportLines()...) {
		fmt.Fprintln(w, line)
	}
}
