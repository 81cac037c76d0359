package replicated

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// loneNode is a cluster of one node without clients, which keeps an Intake that it had before.
func loneNode(t *testing.T, dir string) (d *Dataset, stop func()) { return loneNodeOfShards(t, dir, 1) }

func loneNodeOfShards(t *testing.T, dir string, shards int) (d *Dataset, stop func()) {
	c, err := config.FromMap(map[string]string{
		"enable_clustering": "yes", "node_id": "a", "host": "127.0.0.1", "cluster_port": strconv.Itoa(testkit.FreePort(t)), "data_dir": dir,
		"replication_factor": "1", "cluster_shards": strconv.Itoa(shards), "cluster_election_timeout": "100",
	})
	succeed(t, err)
	o := Options{Config: c, Params: config.NewParams(c), Log: slog.New(slog.DiscardHandler), Families: embedded.Families()}
	d, err = Open(o)
	succeed(t, err)
	e, err := engine.New(engine.Options{Config: c, Params: o.Params, Families: o.Families, Cluster: d, ClusterShards: d.Shards(), Clock: d.Clock()})
	succeed(t, err)
	d.takesIn.Store(true)
	succeed(t, d.Start(e))
	stop = sync.OnceFunc(func() { succeed(t, d.Close()); e.Close() })
	t.Cleanup(stop)
	succeed(t, d.changeAtLast(func(*topology.Topology) {}))
	return d, stop
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDeedIsDoneOnce(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	dir := t.TempDir()
	d, stop := loneNode(t, dir)
	in, err := d.BeginIntake(ctx, AllSlots)
	succeed(t, err)
	succeed(t, in.Deliver(ctx))
	before := in.deeds
	send := func(when string) {
		in.d, in.deeds = d, before
		in.add(0, 0, bytes.Fields([]byte("APPEND key once"))...)
		succeed(t, in.Loaded(ctx))
		copies, err := in.fetch(ctx, []place{{0, "key"}})
		if succeed(t, err); bytes.Count(bytes.Join(copies[0].Args, nil), []byte("once")) != 1 {
			t.Fatalf("%s: %q", when, copies[0].Args)
		}
	}
	send("at first")
	send("to the same leader")
	stop()
	d, stop = loneNode(t, dir)
	send("to one that has read the log")
	succeed(t, d.saver.saveAll(t.Context()))
	stop()
	d, _ = loneNode(t, dir)
	send("to one that has loaded a snapshot")
}

// Clients may have written since the other node has ended its own.
func TestIntakeThatWasTakenOverDoesNotBeginAgain(t *testing.T) {
	d, _ := loneNode(t, t.TempDir())
	in, err := d.BeginIntake(t.Context(), AllSlots)
	succeed(t, err)
	succeed(t, d.changeAtLast(func(t *topology.Topology) { t.EndIntake(d.node.ID()) }))
	if _, err := d.BeginIntake(t.Context(), AllSlots); !errors.Is(err, topology.ErrSlotsTaken) || !errors.Is(in.Deliver(t.Context()), err) {
		t.Fatalf("it goes on: %v", err)
	}
	d.EndIntake()
	_, err = d.BeginIntake(t.Context(), AllSlots)
	succeed(t, err)
}
