package object

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"testing"

	"hyperkv/shard/ds"
)

// pagedLoose is a home whose absent leaves are in a map.
type pagedLoose struct {
	Loose
	segments map[uint32][]byte
}

func (h *pagedLoose) Pager() Pager { return h }
func (h *pagedLoose) Segment(number uint32, _ LeafUse) ([]byte, bool) {
	return h.segments[number], true
}
func (h *pagedLoose) Used(uint32) bool   { return false }
func (h *pagedLoose) ReadAhead([]uint32) {}
func (h *pagedLoose) Charge(int)         {}
func (h *pagedLoose) Spent() bool        { return false }

func (h *pagedLoose) ShortensReply() bool { return false }
func (h *pagedLoose) Overdrawn() bool     { return false }

func (h *pagedLoose) Fail(err error) { panic(leafFailure{err}) }

type leafFailure struct{ error }

// loadPaged loads a fixture without the leaves between its first and its last.
func (f fixture) loadPaged(all map[uint32][]byte, arena *ds.Arena) (*pagedLoose, *Marks, error) {
	some, err := readForPaging(f.kind, f.encoding, all[headNumber], 1, func(number uint32) ([]byte, error) {
		if all[number] == nil {
			return nil, errors.New("it is missing")
		}
		return all[number], nil
	})
	if err != nil {
		return nil, nil, err
	}
	some[headNumber] = all[headNumber]
	root, m, err := LoadPaged(f.kind, f.encoding, some, arena)
	return &pagedLoose{Loose{encoding: f.encoding, root: root, nodes: arena}, all}, m, err
}

// What earlier releases have stored can be paged as it is.
func TestStoredFormatIsPaged(t *testing.T) {
	eachFixture(t, func(t *testing.T, f fixture) {
		var arena ds.Arena
		defer arena.Close()
		h, m, err := f.loadPaged(f.segments(), &arena)
		if err != nil || m.Absent() > 0 != Pageable(f.kind) {
			t.Fatalf("%v, or the wrong leaves are absent", err)
		}
		if got := contentsOf(f.kind, h); got != f.contents {
			t.Errorf("it reads as\n%s", got)
		}
		if m.PageInAll(f.kind, h); !bytes.Equal(AppendWhole(nil, f.kind, h), f.record) {
			t.Error("it is paged in as something else than was stored")
		}
	})
}

// Any byte that holds it together may be wrong. What is loaded all the same can be scanned and freed.
func TestPagingOfWhatIsDamaged(t *testing.T) {
	eachFixture(t, func(t *testing.T, f fixture) {
		var arena ds.Arena
		defer arena.Close()
		all, r, failures := f.segments(), rand.New(rand.NewPCG(2, uint64(f.kind))), 0
		scan := func(h *pagedLoose) {
			defer freeCollection(f.kind, &h.Loose)
			defer func() {
				if thrown := recover(); thrown != nil {
					_, failures = thrown.(leafFailure), failures+1
				}
			}()
			ScanAbsent(f.kind, h)
		}
		for range 2000 {
			segments, n := maps.Clone(all), r.Uint32N(uint32(len(all)))
			p := bytes.Clone(all[n])
			p[r.IntN(min(len(p), 100))] = byte(r.IntN(1 << r.IntN(9)))
			segments[n] = p
			if h, _, err := f.loadPaged(segments, &arena); err == nil {
				scan(h)
			}
			if objects := arena.Stats().Objects; objects != 0 {
				t.Fatalf("%d objects are left after segment %d was %x", objects, n, p)
			}
		}
		if failures > 0 != Pageable(f.kind) {
			t.Errorf("%d absent leaves were found to be damaged", failures)
		}
	})
}
