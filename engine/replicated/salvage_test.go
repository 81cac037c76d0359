package replicated

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/effect"
	"hyperkv/internal/rdb"
	"hyperkv/internal/slot"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
	"hyperkv/persist/datadir"
)

// leading waits until a lone node leads a group, and returns a function that makes changes there.
func leading(t *testing.T, d *Dataset, number int) (s *state, write func(lines ...string)) {
	s = d.states[number]
	testkit.Eventually(t, "the node to lead", func() bool { return s.lead.Load() != nil })
	return s, func(lines ...string) {
		t.Helper()
		var changes []effect.Effect
		for _, line := range lines {
			changes = append(changes, effect.Effect{Args: bytes.Fields([]byte(line))})
		}
		succeed(t, s.write(s.lead.Load(), changes))
	}
}

// stringsIn collects pieces of an RDB file whose values are strings, as "key=value".
type stringsIn []string

func (all *stringsIn) write(piece []byte) error {
	body := rdb.Body{Reader: rdb.NewBytesReader(piece)}
	for {
		k, err := body.Next()
		if k == nil {
			return err
		}
		value, err := body.Text()
		if err != nil {
			return err
		}
		*all = append(*all, fmt.Sprintf("%s=%s", k.Name, value))
	}
}

func (all stringsIn) String() string { return strings.Join(slices.Sorted(slices.Values(all)), " ") }

// The logs are brought to each step of a move by hand, and are read with the topology of each step.
func TestSalvageAtEachStepOfAMove(t *testing.T) {
	dir := t.TempDir()
	d, _ := loneNodeOfShards(t, dir, 2)
	moved := slot.Range{First: 3000, Last: 4000} // has the tag b, and not the tag c, of the same shard
	before := d.node.Topology()
	moving := before.Next()
	succeed(t, moving.BeginMove(moved, 1))
	handed := moving.Next()
	handed.HandOver()
	after := handed.Next()
	after.Move = nil
	f := func(step, want string) {
		t.Helper()
		succeed(t, d.files.sync())
		copied := t.TempDir()
		succeed(t, os.CopyFS(copied, os.DirFS(dir)))
		for i, top := range []*topology.Topology{before, moving, handed, after} {
			succeed(t, os.WriteFile(filepath.Join(copied, datadir.Cluster, topologyFile), top.Encode(), 0o600))
			s, err := OpenSalvage(t.Context(), copied, embedded.Families())
			succeed(t, err)
			var got stringsIn
			succeed(t, s.Write(t.Context(), got.write))
			if s.Close(); got.String() != want || s.Gaps != (Gaps{Unconfirmed: "0-16383"}) {
				t.Errorf("%s, with topology %d: %v, %+v; want %s", step, i, got, s.Gaps, want)
			}
		}
	}
	from, writeFrom := leading(t, d, 0)
	to, writeTo := leading(t, d, 1)
	setFence := func(s *state, f fence) { succeed(t, s.setFence(s.lead.Load(), f)) }
	attempt := moving.Epoch
	writeFrom("SET {b}1 old", "SET {b}2 old", "SET c stays")
	writeTo("SET a stays")
	f("before the move", "a=stays c=stays {b}1=old {b}2=old")

	setFence(to, fence{Epoch: attempt, Sealed: &moved})
	writeTo("SET {b}1 old")
	writeFrom("SET {b}1 new")
	f("while keys are copied", "a=stays c=stays {b}1=new {b}2=old")

	setFence(from, fence{Epoch: attempt, Sealed: &moved})
	f("when both are sealed", "a=stays c=stays {b}1=new {b}2=old")

	writeTo("SET {b}1 new", "SET {b}2 old")
	setFence(to, fence{Epoch: attempt})
	writeTo("SET {b}1 newer", "DEL {b}2")
	f("when the target serves", "a=stays c=stays {b}1=newer")

	writeFrom("DEL {b}1", "DEL {b}2")
	setFence(from, fence{Epoch: after.Epoch})
	f("after the move", "a=stays c=stays {b}1=newer")
}

func TestPartialBackupHasEachKeyOnceWhileSlotsMove(t *testing.T) {
	d, _ := loneNodeOfShards(t, t.TempDir(), 2)
	_, write := leading(t, d, 0)
	var lines []string
	var want stringsIn
	for i := range 3000 {
		lines, want = append(lines, fmt.Sprintf("SET {b}%d v", i)), append(want, fmt.Sprintf("{b}%d=v", i))
	}
	write(lines...)
	_, writeTarget := leading(t, d, 1)
	writeTarget("SET {b}0 stray") // as of an earlier attempt
	succeed(t, d.changeAtLast(func(top *topology.Topology) { _ = top.BeginMove(slot.Range{First: 3000, Last: 4000}, 1) }))
	for moving := true; moving; {
		moving = d.node.Topology().Move != nil
		var got stringsIn
		succeed(t, d.Backup(t.Context(), BackupOptions{Native: true, Partial: true, Begin: func(bool) {}, Write: got.write}))
		if got.String() != want.String() {
			t.Fatalf("the backup has %d keys", len(got))
		}
	}
}

func TestGroupsOfSlots(t *testing.T) {
	top := topology.Found("id", topology.Rules{Shards: 4, Replicas: 1}, []topology.Node{{ID: "a/1"}})
	f := func(slots []slot.Range, want string) {
		t.Helper()
		if groups, err := groupsOf(top, slots); !strings.HasPrefix(fmt.Sprint(groups, err), want) {
			t.Errorf("%v: %v, %v", slots, groups, err)
		}
	}
	f(nil, "[0 1 2 3] <nil>")
	f([]slot.Range{}, "[] <nil>")
	f([]slot.Range{{First: 0, Last: 8191}, {First: 12288, Last: 16383}}, "[0 1 3] <nil>")
	f([]slot.Range{{First: 0, Last: 4000}}, "[] slots have moved")
	f([]slot.Range{{First: 4000, Last: 8191}}, "[] slots have moved")
}

// Group 0 has a leader, group 1 a copy and group 2 nothing. The copy has keys of all three.
func TestPlanTakesNoSlotOfAGroupWithALeader(t *testing.T) {
	top := topology.Found("id", topology.Rules{Shards: 3, Replicas: 1}, []topology.Node{{ID: "a/1"}})
	p := planOf(top, map[int]*copySummary{1: {Holdings: topology.Holdings{Keys: map[int]int{7: 1, 6000: 1, 16000: 1}}}, 2: nil})
	if got := fmt.Sprint(slices.Collect(maps.Keys(p.slots)), p.slots[1], p.gaps); got != "[1] 5461-10921,16000 {10922-16383 5461-10921}" {
		t.Error(got)
	}
}
