package crdtstore_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/engine/embedded"
	"hyperkv/shard/crdt"
	"hyperkv/shard/crdt/crdtstore"
)

func open(t *testing.T) *embedded.KV {
	kv, err := embedded.Open(map[string]string{"worker_threads": "2"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = kv.Close() })
	return kv
}

func do(t *testing.T, kv *embedded.KV, args ...string) (texts []string) {
	t.Helper()
	reply, err := kv.Do(args...)
	if err != nil {
		t.Fatal(args, err)
	}
	for _, element := range reply.Elems {
		texts = append(texts, element.Text())
	}
	return texts
}

// asSite is a client whose INFO is that of one run of a site. internal/systemtest/sites has real ones.
func asSite(kv *embedded.KV, site, run int) crdtstore.Client {
	return crdtstore.ClientFunc(func(ctx context.Context, args ...any) (any, error) {
		if args[0] == "INFO" {
			return fmt.Sprintf("run_id:%d\r\ncrdt_site_id:%d\r\n", run, site), nil
		}
		return crdtstore.Embedded(kv.Do).Do(ctx, args...)
	})
}

func update[V crdt.Value[V]](t *testing.T, s *crdtstore.Store[V], key string, f func(crdt.Event, V) V) V {
	t.Helper()
	value, err := s.Update(t.Context(), key, f)
	if err != nil {
		t.Error(err)
	}
	return value
}

func addOne(e crdt.Event, c crdt.Counter) crdt.Counter { return c.Add(e, crdt.Integer(1)) }

func TestManyClientsOfOneSite(t *testing.T) {
	kv := open(t)
	counters := crdtstore.New[crdt.Counter](crdtstore.Embedded(kv.Do), "counter")
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for range 25 {
				update(t, counters, "n", addOne)
			}
		})
	}
	clients.Wait()
	if n, err := counters.Get(t.Context(), "n"); err != nil || n.Sum().String() != "200" || len(do(t, kv, "HKEYS", "n")) != 1 {
		t.Errorf("%v, %v, in the fields %q", n.Sum(), err, do(t, kv, "HKEYS", "n"))
	}
}

// Each site first knows itself as number 1, so both choose the same position for their first element.
func TestSequencesOfSitesThatHaveNotMet(t *testing.T) {
	kv := open(t)
	insert := func(site int, key string, index int, element string) []string {
		lists := crdtstore.New[crdt.Sequence](asSite(kv, site, 1), "list")
		return slices.Collect(update(t, lists, key, func(e crdt.Event, s crdt.Sequence) crdt.Sequence { return s.Insert(e, index, element) }).Elements)
	}
	insert(9, "l", 0, "c")
	insert(2, "apart", 0, "a")
	do(t, kv, append([]string{"HSET", "l"}, do(t, kv, "HGETALL", "apart")...)...)
	insert(5, "l", 1, "b")
	if have := insert(1, "l", 3, "d"); !slices.Equal(have, []string{"a", "b", "c", "d"}) {
		t.Error(have)
	}
}

// Each run writes after a restore, without having seen the write of the run before.
func TestRestoredSiteLosesNoWriteAfterManyRestarts(t *testing.T) {
	kv := open(t)
	counters := func(run int) *crdtstore.Store[crdt.Counter] {
		return crdtstore.New[crdt.Counter](asSite(kv, 1, run), "counter")
	}
	for run := range 100 {
		update(t, counters(run), "backup", addOne)
	}
	for run := 100; run < 300; run++ {
		do(t, kv, "COPY", "backup", "restored", "REPLACE")
		update(t, counters(run), "restored", addOne)
		do(t, kv, append([]string{"HSET", "n"}, do(t, kv, "HGETALL", "restored")...)...)
	}
	if n := update(t, counters(300), "n", addOne); n.Sum().String() != "301" {
		t.Errorf("301 runs have counted %v", n.Sum())
	}
}

func TestSequenceOfManyWriters(t *testing.T) {
	kv := open(t)
	var want []string
	for run := range 300 {
		index, element := run*run%(run/2+1), fmt.Sprint(run)
		want = slices.Insert(want, index, element)
		lists := crdtstore.New[crdt.Sequence](asSite(kv, 1+run%3, run), "list")
		update(t, lists, "l", func(e crdt.Event, s crdt.Sequence) crdt.Sequence { return s.Insert(e, index, element) })
	}
	if have, err := crdtstore.New[crdt.Sequence](asSite(kv, 1, 0), "list").Get(t.Context(), "l"); err != nil || !slices.Equal(slices.Collect(have.Elements), want) {
		t.Error(slices.Collect(have.Elements), err)
	}
}

func TestWriterIDsAreBounded(t *testing.T) {
	kv := open(t)
	counters := crdtstore.New[crdt.Counter](asSite(kv, 1, 1), "counter")
	update(t, counters, "n", addOne)
	var others []string
	for i := range math.MaxUint16 - 1 {
		others = append(others, fmt.Sprintf("002-%016x-%012x", 0, i))
	}
	state, _ := crdt.NewReplica[crdt.Counter](1).State().MarshalBinary()
	do(t, kv, "HSET", "n", fmt.Sprintf("crdt:2:%016x:%016x", 0, 0), `go "counter" `+strings.Join(others, ",")+" "+string(state))
	if n, err := counters.Get(t.Context(), "n"); err != nil || n.Sum().String() != "1" {
		t.Error(n.Sum(), err)
	}
	if _, err := crdtstore.New[crdt.Counter](asSite(kv, 1, 2), "counter").Update(t.Context(), "n", addOne); !errors.Is(err, crdtstore.ErrTooManyWriters) {
		t.Error(err)
	}
}

func TestTTLAndRefusals(t *testing.T) {
	kv, ctx := open(t), t.Context()
	client := crdtstore.Embedded(kv.Do)
	counters, expiring := crdtstore.New[crdt.Counter](client, "counter"), crdtstore.New[crdt.Counter](client, "counter")
	expiring.TTL, expiring.Attempts = time.Hour, 3
	update(t, expiring, "n", addOne)
	update(t, counters, "n", addOne)
	if ttl, _, _ := kv.TTL("n"); ttl < time.Minute {
		t.Errorf("an update has left the TTL at %v", ttl)
	}

	calls := 0
	_, err := expiring.Update(ctx, "n", func(e crdt.Event, c crdt.Counter) crdt.Counter {
		calls++
		update(t, counters, "n", addOne)
		return addOne(e, c)
	})
	if n, _ := counters.Get(ctx, "n"); !errors.Is(err, crdtstore.ErrContention) || calls != 3 || n.Sum().String() != "5" {
		t.Errorf("%v after %d calls, and the counter is %v", err, calls, n.Sum())
	}

	do(t, kv, "SET", "string", "v")
	do(t, kv, "HSET", "hash", "f", "v")
	for _, key := range []string{"string", "hash", "n"} {
		if _, err := crdtstore.New[crdt.Counter](client, "other").Update(ctx, key, addOne); !errors.Is(err, crdtstore.ErrWrongType) {
			t.Errorf("%s: %v", key, err)
		}
	}

	stored := do(t, kv, "HGETALL", "n")
	for size := range len(stored[1]) {
		do(t, kv, "HSET", "n", stored[0], stored[1][:size])
		_, err := counters.Update(ctx, "n", addOne)
		if damaged, is := errors.AsType[*crdtstore.DamagedError](err); !is || damaged.Field != stored[0] || !strings.Contains(err.Error(), `"n"`) {
			t.Errorf("cut to %d bytes: %v", size, err)
		}
	}
}
