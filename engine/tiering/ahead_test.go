package tiering_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/engine/tiering"
	"hyperkv/internal/accounts"
	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
	"hyperkv/shard"
)

const (
	limitBytes = 8 << 20
	valueBytes = 3 << 19
	// members have memberBytes each, which is 1.5 MiB.
	members, memberBytes = 1500, 1000
)

// batchBytesMax is the share of a batch, with room for nodes and one more segment.
var batchBytesMax = int(accounts.BatchedValues.Of(limitBytes)) * 5 / 4

// A disk is a backend in memory that shows each batch to a function first.
type disk struct {
	*backendtest.Memory
	name        string
	beforeApply atomic.Pointer[func(*backend.Batch) error]
}

type watchedBackend struct {
	backend.Backend
	disk *disk
}

func (b watchedBackend) Apply(batch *backend.Batch) error {
	if f := b.disk.beforeApply.Load(); f != nil {
		if err := (*f)(batch); err != nil {
			return err
		}
	}
	return b.Backend.Apply(batch)
}

var disks atomic.Int64

func newDisk() *disk {
	d := &disk{Memory: backendtest.NewMemory(), name: fmt.Sprint("watched", disks.Add(1))}
	backend.Register(d.name, func(o backend.Options) (backend.Backend, error) {
		b, err := d.Open(o)
		return watchedBackend{b, d}, err
	})
	return d
}

// segments counts the records of all values.
func (d *disk) segments(t *testing.T) (n int) {
	b, _ := d.Open(backend.Options{ReadOnly: true})
	must(t, b.Iterate(backend.Values, backend.Key{}, func(backend.Key, []byte) bool { n++; return true }))
	return n
}

// noLog is an Anchor.
type noLog struct{}

func (noLog) Prepare() error                { return nil }
func (noLog) Cut(*shard.Call) tiering.Place { return tiering.Place{} }
func (noLog) Secure() error                 { return nil }
func (noLog) Flushed(tiering.Place)         {}

// A server takes checkpoints only when it is told to, so its writers never wait.
type server struct {
	*tiering.Store
	t      *testing.T
	engine *engine.Engine
	client *engine.Client
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open starts a server on the disk's last checkpoint, if there is one.
func (d *disk) open(t *testing.T) server {
	cfg, err := config.FromMap(map[string]string{"storage_backend": d.name, "max_memory": fmt.Sprint(limitBytes), "worker_threads": "1", "enable_debug_command": "yes"})
	must(t, err)
	log := slog.New(slog.DiscardHandler)
	e, err := engine.New(engine.Options{Config: cfg, Families: embedded.Families(), Log: log})
	must(t, err)
	s := server{t: t, engine: e}
	s.Store, err = tiering.Open(e, tiering.Options{Name: d.name, Dir: t.TempDir(), Log: log})
	must(t, err)
	t.Cleanup(func() {
		s.Stop()
		e.Close()
	})
	if _, err := s.Last(); err == nil {
		_, err = s.Load(func(int) error { return nil })
		must(t, err)
	}
	e.Shards.Recovered()
	s.client, err = e.NewClient()
	must(t, err)
	t.Cleanup(func() { _ = s.client.Close() })
	return s
}

func (s server) do(command string) string {
	words, _ := testkit.Split(command)
	reply, err := s.client.Do(words...)
	if err != nil || reply.Err() != nil {
		s.t.Errorf("%.100s: %v, %v", command, reply, err)
	}
	return reply.Text()
}

// repeat runs a command for every so many members. In the command, # is the member's number, % its offset, and @ a long text.
func (s server) repeat(command string, step int) {
	for i := 1; i <= members; i += step {
		text := fmt.Sprintf("%0*d", memberBytes, i)
		s.do(strings.NewReplacer("#", fmt.Sprint(i), "%", fmt.Sprint(i*memberBytes), "@", text).Replace(command))
	}
}

func (s server) checkpoint() { must(s.t, s.Checkpoint(noLog{})) }

// A largeValue is made under the key k by create and by add for each member. change is for each member too.
type largeValue struct{ name, create, add, change string }

var largeValues = []largeValue{
	{"string", "SET k x", "APPEND k @", "SETRANGE k % changed"},
	{"list", "RPUSH k a b", "RPUSH k @", "LSET k # changed"},
	{"hash", "HSET k f v", "HSET k # @", "HSET k # changed"},
	{"set", "SADD k m", "SADD k @", "SADD k x@"},
	{"zset", "ZADD k 0 m", "ZADD k # @", "ZINCRBY k 0.5 @"},
	{"stream", "XGROUP CREATE k g 0 MKSTREAM", "XADD k #-1 f @", "XDEL k #-1"},
	{"json", "JSON.SET k $ [0]", `JSON.ARRAPPEND k $ '"@"'`, "JSON.SET k $[#] 1"},
	{"suggestions", "FT.SUGADD k word 1", "FT.SUGADD k word# 1 PAYLOAD @", "FT.SUGADD k word# 2"},
	{"bloom", fmt.Sprint("BF.RESERVE k 0.001 ", valueBytes/2), "BF.ADD k #", "BF.ADD k x#"},
	{"cuckoo", fmt.Sprint("CF.RESERVE k ", valueBytes), "CF.ADD k #", "CF.ADD k x#"},
	{"countmin", fmt.Sprint("CMS.INITBYDIM k ", valueBytes/16, " 4"), "CMS.INCRBY k # 1", "CMS.INCRBY k # 2"},
	{"topk", fmt.Sprint("TOPK.RESERVE k 50 ", valueBytes/32, " 4 0.9"), "TOPK.ADD k #", "TOPK.ADD k x#"},
	{"tdigest", "TDIGEST.CREATE k COMPRESSION 100000", "TDIGEST.ADD k" + strings.Repeat(" #", 60), "TDIGEST.ADD k" + strings.Repeat(" #", 60)},
}

func (s server) make(v largeValue) {
	s.do(v.create)
	s.repeat(v.add, 1)
}

// expectStored starts another server on the disk.
func (d *disk) expectStored(t *testing.T, when, digest string) {
	t.Helper()
	if got := d.open(t).do("DEBUG DIGEST"); got != digest {
		t.Errorf("%s: a start finds other data", when)
	}
}

func TestLargeValuesAreWrittenInSmallBatches(t *testing.T) {
	for _, v := range largeValues {
		t.Run(v.name, func(t *testing.T) {
			d, longest := newDisk(), 0
			d.beforeApply.Store(new(func(b *backend.Batch) error {
				longest = max(longest, b.Bytes())
				return nil
			}))
			s := d.open(t)
			for when, change := range []func(){func() { s.make(v) }, func() { s.repeat(v.change, 1) }} {
				change()
				if s.checkpoint(); longest > batchBytesMax {
					t.Errorf("checkpoint %d has a batch of %d bytes", when, longest)
				}
				d.expectStored(t, fmt.Sprint("checkpoint ", when), s.do("DEBUG DIGEST"))
			}
			s.do("DEL k")
			if s.checkpoint(); d.segments(t) > 0 {
				t.Errorf("%d segments are left", d.segments(t))
			}
		})
	}
}

// checkpointAround runs commands when the first batch of a checkpoint is about to be written.
func (d *disk) checkpointAround(s server, commands func()) {
	var begun atomic.Bool
	done := make(chan struct{})
	d.beforeApply.Store(new(func(b *backend.Batch) error {
		if b.Bytes() > batchBytesMax {
			s.t.Errorf("a batch has %d bytes", b.Bytes())
		}
		if begun.Swap(true) {
			return nil
		}
		unwritten := s.engine.Shards.DiskStats().UnwrittenBytes
		go func() {
			defer close(done)
			commands()
		}()
		testkit.Eventually(s.t, "the commands to end, or to wait for this batch", func() bool {
			select {
			case <-done:
				return true
			default:
				return s.engine.Shards.DiskStats().UnwrittenBytes > unwritten+int64(batchBytesMax)/2
			}
		})
		return nil
	}))
	s.checkpoint()
	<-done
	d.beforeApply.Store(nil)
}

func TestCheckpointHasALargeValueAsItWasAtTheCut(t *testing.T) {
	commands := []string{"", "DEL k", "SET k other", "RENAME k other", "MOVE k 1", "FLUSHALL", "SWAPDB 0 1", "PEXPIREAT k 1", "PEXPIREAT k 9999999999999"}
	for i, v := range largeValues {
		for _, command := range commands {
			if i > 1 && command != "" { // all collections are alike in that
				break
			}
			t.Run(v.name+" "+command, func(t *testing.T) {
				d := newDisk()
				s := d.open(t)
				s.make(v)
				before := s.do("DEBUG DIGEST")
				d.checkpointAround(s, func() {
					if s.repeat(v.change, 100); command != "" {
						s.do(command)
					}
				})
				d.expectStored(t, "the first checkpoint", before)
				s.checkpoint()
				d.expectStored(t, "the next checkpoint", s.do("DEBUG DIGEST"))
			})
		}
	}
}

// interruptCheckpoint lets only the first batches of a checkpoint through. It returns the digest and the number of segments of the last whole one.
func interruptCheckpoint(t *testing.T, d *disk, s server, v largeValue) (digest string, segments int) {
	s.make(v)
	s.checkpoint()
	digest, segments = s.do("DEBUG DIGEST"), d.segments(t)
	s.repeat(v.change, 1)
	batches, refusal := 0, errors.New("the disk is broken")
	d.beforeApply.Store(new(func(b *backend.Batch) error {
		if batches++; batches > 2 && b.Adds() {
			return refusal
		}
		return nil
	}))
	if err := s.Checkpoint(noLog{}); !errors.Is(err, refusal) || d.segments(t) <= segments {
		t.Fatalf("%d segments of formerly %d, and the error %v", d.segments(t), segments, err)
	}
	return digest, segments
}

func TestCrashWhileAValueIsWrittenAhead(t *testing.T) {
	for _, v := range []largeValue{largeValues[0], largeValues[8]} {
		d := newDisk()
		digest, segments := interruptCheckpoint(t, d, d.open(t), v)
		d.beforeApply.Store(nil)
		d.expectStored(t, v.name, digest)
		d.open(t).Start()
		testkit.Eventually(t, "the segments of the interrupted checkpoint to be dropped", func() bool { return d.segments(t) == segments })
		d.expectStored(t, v.name, digest)
	}
}

func TestSweeperSparesAValueWhoseCheckpointIsPending(t *testing.T) {
	d := newDisk()
	s := d.open(t)
	s.do("SET flushed 0.5")
	s.checkpoint()
	s.do("FLUSHALL")
	interruptCheckpoint(t, d, s, largeValues[0])
	segments := d.segments(t)
	s.SetAnchor(noLog{})
	s.Start()
	testkit.Eventually(t, "the flushed key to be dropped", func() bool { return d.segments(t) < segments })
	s.Stop()
	d.beforeApply.Store(nil)
	s.checkpoint()
	d.expectStored(t, "the repeated checkpoint", s.do("DEBUG DIGEST"))
}
