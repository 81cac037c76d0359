package streams_test

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/streams"
	"hyperkv/internal/clock"
	"hyperkv/internal/familykit"
	"hyperkv/internal/rdb"
	"hyperkv/internal/testkit"
)

// The bytes are those in a DUMP of Redis 8.8.
func TestIDMPAutoMakesTheIIDOfRedis(t *testing.T) {
	for fields, want := range map[string]string{
		"a 1 b 2": "c5b282935f77a53123e1ff7a302a11f2",
		"a 1 a 1": "7cd8847868842eaf3c2706c3f301a55b",
		"ab c":    "16a40e6f34744cb4db57cd2b7d195a72",
	} {
		h := familykit.NewHandlers(t, familykit.Options{Clock: clock.NewManual(5000), Record: true}, streams.Family)
		h.Client(t).Must(strings.Fields("XADD s IDMPAUTO p * " + fields)...)
		iid, _ := hex.DecodeString(want)
		if id := h.Client(t).Must("XADD", "s", "IDMP", "p", string(iid), "*", "other", "fields").Text(); id != "5000-0" {
			t.Errorf("the IID of %q is not %s", fields, want)
		}
	}
}

// Producers come and go while time passes, and the stream is restored from its DUMP now and then.
func TestIdempotentIDsAgainstAModel(t *testing.T) {
	const size, durationMillis = 3, 2000
	type record struct {
		iid, entry string
		at         int64
	}
	now := clock.NewManual(1_000_000)
	c := familykit.NewHandlers(t, familykit.Options{Clock: now}, streams.Family, keys.Family).Client(t)
	c.Must("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM")
	c.Must("XCFGSET", "s", "IDMP-MAXSIZE", fmt.Sprint(size), "IDMP-DURATION", fmt.Sprint(durationMillis/1000))
	model, seen, duplicates := map[string][]record{}, map[string]bool{}, 0
	r := rand.New(rand.NewPCG(testkit.Seed(t), 1))
	for step := range 6000 {
		now.Advance(time.Duration(r.IntN(8)) * time.Millisecond)
		producer, iid := fmt.Sprint("producer", step/10+r.IntN(40)), fmt.Sprint(r.IntN(5))
		entry := c.Must("XADD", "s", "MAXLEN", "1", "IDMP", producer, iid, "*", "n", "1").Text()
		live := slices.DeleteFunc(model[producer], func(old record) bool { return old.at <= now.NowMillis()-durationMillis })
		if i := slices.IndexFunc(live, func(old record) bool { return old.iid == iid }); i >= 0 {
			if duplicates++; entry != live[i].entry {
				t.Fatalf("step %d: a duplicate of %s got %s", step, live[i].entry, entry)
			}
		} else if seen[entry] {
			t.Fatalf("step %d: a new entry was taken for a duplicate of %s", step, entry)
		} else {
			live = append(live[max(len(live)-size+1, 0):], record{iid, entry, now.NowMillis()})
		}
		model[producer], seen[entry] = live, true
		if step%500 == 0 {
			c.Must("RESTORE", "s", "0", c.Must("DUMP", "s").Text(), "REPLACE")
		}
	}
	if info := c.Must("XINFO", "STREAM", "s").Elems; info[24].Text() != "iids-duplicates" || info[25].Int != int64(duplicates) {
		t.Errorf("%v, want %d duplicates", info, duplicates)
	}
	if kept := strings.Count(c.Must("DUMP", "s").Text(), "producer"); kept == 0 || kept > len(model)/3 {
		t.Errorf("the stream keeps %d of %d producers, most of which have expired", kept, len(model))
	}
}

func TestDumpKeepsTheOrderOfReleases(t *testing.T) {
	c := familykit.NewHandlers(t, familykit.Options{}, streams.Family, keys.Family).Client(t)
	for _, line := range []string{"XADD s 1-1 n 1", "XADD s 2-1 n 2", "XGROUP CREATE s g $", "XNACK s g FAIL IDS 2 2-1 1-1 FORCE"} {
		c.Must(strings.Fields(line)...)
	}
	c.Must("RESTORE", "s", "0", c.Must("DUMP", "s").Text(), "REPLACE")
	claimed := c.Must(strings.Fields("XREADGROUP GROUP g ann CLAIM 0 STREAMS s >")...).Elems[0].Elems[1].Elems
	if len(claimed) != 2 || claimed[0].Elems[0].Text() != "2-1" {
		t.Errorf("claimed %v", claimed)
	}
	if dump := c.Must("DUMP", "s").Text(); dump[len(dump)-10] != 10 {
		t.Errorf("without released entries the payload has version %d, which Redis 7.0 does not read", dump[len(dump)-10])
	}
}

func TestInfoLeavesOutExpiredIDs(t *testing.T) {
	now := clock.NewManual(1_000_000)
	c := familykit.NewHandlers(t, familykit.Options{Clock: now}, streams.Family).Client(t)
	c.Must("XADD", "s", "IDMP", "early", "only", "*", "n", "1")
	for i := range 90 {
		c.Must("XADD", "s", "IDMP", "steady", fmt.Sprint(i), "*", "n", "1")
		now.Advance(time.Second)
	}
	for second := int64(90); second <= 190; second++ {
		iids := min(189-second, 90)
		want := [2]int64{1, iids}
		if second < 100 {
			want = [2]int64{2, iids + 1}
		} else if iids <= 0 {
			want = [2]int64{}
		}
		info := c.Must("XINFO", "STREAM", "s").Elems
		if got := [2]int64{info[19].Int, info[21].Int}; info[18].Text() != "pids-tracked" || got != want {
			t.Fatalf("after %d s: %v producers and IIDs, want %v", second, got, want)
		}
		now.Advance(time.Second)
	}
}

// A payload with one wrong byte and a right checksum is refused, or gives a stream that works.
func TestRestoreOfDamagedAnnexes(t *testing.T) {
	c := familykit.NewHandlers(t, familykit.Options{Clock: clock.NewManual(5000)}, streams.Family, keys.Family).Client(t)
	for _, line := range []string{
		"XADD s IDMP p a * n 1", "XADD s IDMP p b * n 2", "XADD s IDMP q a * n 3", "XGROUP CREATE s g 0",
		"XREADGROUP GROUP g ann STREAMS s >", "XNACK s g FAIL IDS 2 5000-2 5000-0",
	} {
		c.Must(strings.Fields(line)...)
	}
	dump := c.Must("DUMP", "s").Text()
	body, taken, refused := dump[:len(dump)-8], 0, 0
	for at := range len(body) - 2 {
		for _, wrong := range []byte{0, 1, 0x7f, 0x80, 0x81, 0xc3, 0xff, body[at] + 1} {
			payload := []byte(body)
			payload[at] = wrong
			payload = binary.LittleEndian.AppendUint64(payload, rdb.Checksum(0, payload))
			if v, _ := c.Do("RESTORE", "s", "0", string(payload), "REPLACE"); v.Err() != nil {
				refused++
				continue
			}
			taken++
			for _, line := range []string{
				"XREADGROUP GROUP g bob CLAIM 1 STREAMS s >", "XADD s IDMP p c * n 4", "XINFO STREAM s FULL",
				"XNACK s g SILENT IDS 1 5000-1", "XGROUP DELCONSUMER s g bob",
			} {
				c.Line(line) // the damage may have renamed the group
			}
			c.Must("RESTORE", "again", "0", c.Must("DUMP", "s").Text(), "REPLACE")
		}
	}
	if taken == 0 || refused == 0 {
		t.Errorf("%d payloads were taken, and %d refused", taken, refused)
	}
}
