package object

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"hyperkv/shard/ds"
)

// The model is a list of IIDs for each producer. Some of the IIDs have the same fingerprint.
func TestProducersAgainstAModel(t *testing.T) {
	type remembered struct {
		iid   string
		entry StreamID
	}
	var iids []string
	for i := 0; len(iids) < 300; i++ {
		if iid := strconv.Itoa(i); i < 290 || fingerprint([]byte(iid)) == fingerprint([]byte("0")) {
			iids = append(iids, iid)
		}
	}
	f := func(size int) {
		t.Helper()
		r := rand.New(rand.NewPCG(1, uint64(size)))
		var arena ds.Arena
		defer arena.Close()
		s := StreamOf(newStreamHome(&arena), &DefaultLimits)
		a := s.EnsureAnnex()
		a.SetLimits(IdempotencyLimits{DurationSeconds: 1, Size: int64(size)})
		model := map[string][]remembered{}
		for step := range uint64(5000) {
			producer, iid := strconv.Itoa(r.IntN(4)), iids[r.IntN(len(iids))]
			queue := model[producer]
			at := slices.IndexFunc(queue, func(old remembered) bool { return old.iid == iid })
			entry, found := a.Find([]byte(producer), []byte(iid))
			if found != (at >= 0) || found && entry != queue[at].entry {
				t.Fatalf("size %d, step %d: found %v, %v; the model has it at %d", size, step, found, entry, at)
			}
			if found {
				queue = slices.Delete(queue, at, at+1)
			}
			queue = append(queue, remembered{iid, StreamID{Ms: step + 1}})
			model[producer] = queue[max(len(queue)-size, 0):]
			a.Remember([]byte(producer), []byte(iid), StreamID{Ms: step + 1}, 0)
		}
		a.check()
		a.EachIID(func(producer, iid []byte, entry StreamID) bool {
			queue := model[string(producer)]
			if len(queue) == 0 || queue[0] != (remembered{string(iid), entry}) {
				t.Fatalf("size %d: producer %s has %s, want %v", size, producer, iid, queue)
			}
			model[string(producer)] = queue[1:]
			return true
		})
		// Sweeps leave nothing of producers that have stopped.
		for step := range uint64(1000) {
			a.Remember([]byte("late"), []byte("only"), StreamID{Ms: 10_000 + step}, 10_000)
		}
		if a.check(); a.records.Len() != 2 {
			t.Errorf("size %d: %d records are left, want those of one producer and one IID", size, a.records.Len())
		}
	}
	f(1)
	f(100)
	f(10_000)
}

// A method that lets the view escape makes every XADD allocate, even if the XADD does not call the method.
func TestAddingAnEntryAllocatesNothing(t *testing.T) {
	var arena ds.Arena
	defer arena.Close()
	h, id, name := newStreamHome(&arena), StreamID{}, []byte("name")
	allocations := testing.AllocsPerRun(100, func() {
		s := StreamOf(h, &DefaultLimits)
		if id.Ms++; s.LastID().Less(id) {
			s.Append(id, queuedPairs)
		} else {
			s.Insert(id, queuedPairs)
		}
		a := s.EnsureAnnex()
		if _, set := a.Limits(); !set {
			a.SetLimits(IdempotencyLimits{DurationSeconds: 1, Size: 10})
		}
		a.Find(name, name)
		a.Remember(name, name, id, 0)
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}
