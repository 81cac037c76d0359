package journal

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/effect"
	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// Segments outlive the version that wrote them, so the bytes of each kind of record are fixed.
func TestGoldenRecords(t *testing.T) {
	long := strings.Repeat("v", 130)
	set := effect.Effect{Database: 0, Args: [][]byte{[]byte("SET"), []byte("k"), []byte(long)}}
	ledger := effect.Effect{Database: 1 << 16, Args: [][]byte{[]byte("DEL"), {}, {0, 0xff}}}
	o := options(disk.OS{}, 2, &world{})
	o.Dir, o.Staging = t.TempDir(), StagingOff
	j, _, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	record := func(shards []int, effects ...effect.Effect) {
		j.RecordUnit(shards, effects)
	}
	record([]int{0}, set, ledger)
	record([]int{1})
	record([]int{0, 1}, ledger, set)
	j.RecordSplit([]Part{{Shard: 1, Effects: []effect.Effect{ledger}}})
	j.RecordSplit([]Part{{Shard: 0, Effects: []effect.Effect{set}}, {Shard: 1, Effects: []effect.Effect{ledger, ledger}}})
	generation := j.meta.Load().last()
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}

	var got strings.Builder
	for log := range 2 {
		_, err := wal.Check(j.begun(generation, log), func(r wal.Record) error {
			if r.Kind >= wal.KindFirst {
				payload := strings.ReplaceAll(fmt.Sprintf("%x", r.Payload), fmt.Sprintf("%x", long), "<long>")
				fmt.Fprintf(&got, "log %d kind %d group %d: %s\n", log, r.Kind, r.Group, payload)
			}
			return nil
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
	}
	const want = `log 0 kind 16 group 0: 02000303534554016b8201<long>808004030344454c000200ff
log 0 kind 20 group 1: 020202808004030344454c000200ff000303534554016b8201<long>
log 0 kind 19 group 1: 0401000303534554016b8201<long>
log 1 kind 16 group 0: 00
log 1 kind 21 group 0: 020002
log 1 kind 16 group 0: 01808004030344454c000200ff
log 1 kind 19 group 0: 0302808004030344454c000200ff808004030344454c000200ff
`
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}
