package sketch_test

import (
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
	"hyperkv/shard"
)

// smallValues leaves one of each type, under the keys of smallKeys.
const smallValues = "BF.RESERVE bloom 0.1 2; BF.MADD bloom a b c; CF.RESERVE cuckoo 4; CF.INSERT cuckoo ITEMS a a a a a; CMS.INITBYDIM counts 3 2; " +
	"CMS.INCRBY counts a 2; TOPK.RESERVE top 2 3 1 0.9; TOPK.ADD top a; TDIGEST.CREATE digest COMPRESSION 1; TDIGEST.ADD digest 1 2 3"

var smallKeys = strings.Fields("bloom cuckoo counts top digest")

// uses has commands of every type on the key k. Those of other types are refused.
var uses = strings.Split("BF.MADD k a b c d e;BF.INFO k;BF.DEBUG k;BF.SCANDUMP k 1;CF.INSERT k ITEMS a a a a a b;CF.DEL k a;CF.COMPACT k;CF.COUNT k a;CF.INFO k;"+
	"CMS.INCRBY k a 9;CMS.MERGE k 2 k k;TOPK.INCRBY k a 70 b 1 c 900;TOPK.LIST k;TOPK.COUNT k a;TDIGEST.QUANTILE k 0 0.5 1;TDIGEST.CDF k 0 2;"+
	"TDIGEST.REVRANK k 2;TDIGEST.TRIMMED_MEAN k 0.1 0.9;TDIGEST.ADD k 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16;TDIGEST.MERGE k 1 k", ";")

func boundedHandlers(t testing.TB) *familykit.Handlers {
	h := familykit.NewHandlers(t, familykit.Options{}, embedded.Families()...)
	h.Set.SetLimit(shard.Limit{MaxMemory: 4 << 20, Rules: h.Set.Rules()})
	return h
}

// use wants the value under k, if there is one, to take all commands, and then to be restored from its dump.
func use(t *testing.T, c *familykit.Client) {
	for _, command := range uses {
		c.Line(command)
	}
	if reply, _ := c.Do("RESTORE", "k", "0", c.Must("DUMP", "k").Text(), "REPLACE"); reply.Kind == resp.KindError {
		t.Errorf("a dump is refused: %v", reply)
	}
}

func FuzzPayload(f *testing.F) {
	const footerBytes = 10
	h := boundedHandlers(f)
	c := h.Client(f)
	run(f, c, smallValues)
	for _, key := range smallKeys {
		payload := c.Must("DUMP", key).Str
		f.Add(payload[1 : len(payload)-footerBytes])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		c := h.Client(t)
		w := rdb.NewPlainWriter(rdb.Version)
		w.Raw(rdb.TypeModule2, body)
		payload := w.Payload()
		p, err := rdb.OpenPayload(payload)
		if err == nil {
			err = rdb.NewChecker().Check(p)
		}
		c.Must("SET", "k", "old")
		switch reply, _ := c.Do("RESTORE", "k", "0", string(payload), "REPLACE"); {
		case (reply.Kind == resp.KindError) != (err != nil):
			t.Errorf("RESTORE answers %v, and the check %v", reply, err)
		case err == nil:
			use(t, c)
		case c.Line("GET k") != `"old"`:
			t.Error("a refused payload has changed the key")
		}
	})
}

func FuzzChunks(f *testing.F) {
	h := boundedHandlers(f)
	c := h.Client(f)
	run(f, c, smallValues)
	f.Add(true, c.Must("BF.SCANDUMP", "bloom", "0").Elems[1].Str, int64(9), []byte("12345678"))
	f.Add(false, c.Must("CF.SCANDUMP", "cuckoo", "0").Elems[1].Str, int64(5), []byte("1234"))
	f.Fuzz(func(t *testing.T, isBloom bool, header []byte, position int64, chunk []byte) {
		c, load := h.Client(t), map[bool]string{true: "BF.LOADCHUNK", false: "CF.LOADCHUNK"}[isBloom]
		c.Must("DEL", "k")
		if reply, _ := c.Do(load, "k", "1", string(header)); reply.Kind == resp.KindError {
			if c.Must("EXISTS", "k").Int != 0 {
				t.Error("a refused header has made a key")
			}
			return
		}
		before := c.Must("DUMP", "k").Text()
		if reply, _ := c.Do(load, "k", strconv.FormatInt(position, 10), string(chunk)); reply.Kind == resp.KindError && c.Must("DUMP", "k").Text() != before {
			t.Error("a refused chunk has changed the filter")
		}
		use(t, c)
	})
}
