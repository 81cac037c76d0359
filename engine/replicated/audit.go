package replicated

import (
	"bytes"
	"context"
	"fmt"
	"hash"
	"hash/fnv"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/internal/clock"
	"hyperkv/internal/effect"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

// A leader walks through its keys, and now and then puts a sample into the log: how many keys a database has, and
// a digest of the values and deadlines of some. Each follower finds the same at that entry, or raises an alarm.
//
//	database │ digest │ key …
const (
	auditEvery = 5 * time.Second
	// A sample holds the turn for about auditNanos, and leaves out values above auditValueBytes.
	auditNanos      = 500_000
	auditValueBytes = 64 << 10
)

// A walk is how far the samples of a group have come.
type walk struct {
	shard, database int
	cursor          uint64
}

func (d *Dataset) audit() {
	walks := make([]walk, d.shards)
	for node.Tick(d.ctx, auditEvery, nil) {
		if d.topology.Load() == nil {
			continue
		}
		for i, s := range d.states {
			if l := s.lead.Load(); l != nil {
				_ = s.asLeader(l, func(c *shard.Call) error { // or the next leader does
					l.Record(originSamples, 0, s.sample(c, &walks[i]))
					l.Flush()
					return nil
				})
			}
		}
	}
}

func (s *state) sample(c *shard.Call, w *walk) []byte {
	for tried := 0; tried < c.Databases() && c.DBAt(w.database).Len() == 0; tried++ {
		*w = walk{database: (w.database + 1) % c.Databases()}
	}
	database, args, sum := w.database, [][]byte{nil}, s.newDigest(c, w.database)
	for end := clock.Monotonic() + auditNanos; w.shard < len(s.shards) && clock.Monotonic() < end; {
		var keys [][]byte
		w.cursor = c.DBAt(database).Scan(s.shards[w.shard], w.cursor, func(e keyspace.Entry) { keys = append(keys, bytes.Clone(e.Key())) })
		for _, key := range keys {
			if e := c.DBAt(database).Shallow().Peek(key); e.Exists() && shard.OnDisk(e) {
				continue // the disk would take the time of many others
			}
			if size, _, _ := resp.ReadValue(sum.ask("memory", "usage", key)); size.Int <= auditValueBytes {
				sum.add(key)
				args = append(args, key)
			}
		}
		if w.cursor == 0 {
			w.shard++
		}
	}
	if w.shard == len(s.shards) {
		*w = walk{database: (database + 1) % c.Databases()}
	}
	args[0] = sum.hash.Sum(nil)
	return effect.Append(nil, database, args...)
}

// fetchSampled reads the values of samples from the storage backend, so that compare does not read them under the turns.
func (s *state) fetchSampled(samples []effect.Effect) *shard.Lease {
	set := s.engine.Shards
	if set.Backend() == nil {
		return nil
	}
	_ = s.engine.AwaitWrite(context.Background(), engine.PendingWrite{By: engine.WriterFetch}) // fails only with its context
	var needs shard.Needs
	for _, sample := range samples {
		if len(sample.Args) > 0 && sample.Database < s.engine.Config().Databases {
			for _, key := range sample.Args[1:] {
				needs.Add(set, sample.Database, key)
			}
		}
	}
	return set.Lease(needs)
}

// compare holds the samples of a leader against this replica.
func (s *state) compare(index uint64, samples []effect.Effect) {
	s.exclusive(func(c *shard.Call) {
		_ = timeless(c, func(c *shard.Call) error {
			for _, sample := range samples {
				if s.counts.samples.Add(1); !s.matches(c, sample) && s.counts.differences.Add(1) == 1 {
					s.log.Error("this replica differs from its leader's: make the node anew with an empty data_dir, and report it",
						"group", s.group, "entry", index, "database", sample.Database)
				}
			}
			return nil
		})
	})
}

func (s *state) matches(c *shard.Call, sample effect.Effect) bool {
	if len(sample.Args) == 0 || sample.Database >= c.Databases() {
		return false
	}
	sum := s.newDigest(c, sample.Database)
	for _, key := range sample.Args[1:] {
		sum.add(key)
	}
	return bytes.Equal(sum.hash.Sum(nil), sample.Args[0])
}

// A digest is that of a sample. It does not depend on how values are encoded.
type digest struct {
	table    *engine.Table
	call     *shard.Call
	database int
	hash     hash.Hash64
}

func (s *state) newDigest(c *shard.Call, database int) *digest {
	d := &digest{s.engine.Table, c, database, fnv.New64a()}
	fmt.Fprintln(d.hash, c.DBAt(database).Len())
	return d
}

func (d *digest) add(key []byte) {
	if e := d.call.DBAt(d.database).Peek(key); e.Exists() {
		fmt.Fprintf(d.hash, "%d%s", e.Deadline(), d.ask("debug", "digest-value", key))
	}
}

// ask returns what a subcommand answers about a key, uncounted, until the next.
func (d *digest) ask(command, subcommand string, key []byte) []byte {
	d.call.Reply.Reset()
	d.call.Begin(d.database, [][]byte{[]byte(command), []byte(subcommand), key})
	_ = d.table.Find(command + "|" + subcommand).Run(d.call) // no answer is one, too
	return d.call.Reply.Buf
}
