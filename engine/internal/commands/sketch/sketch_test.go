package sketch_test

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/fingerprint"
	"hyperkv/internal/rdb"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

func serve(t testing.TB, settings map[string]string) *familykit.Server {
	return familykit.Serve(t, settings, embedded.Families()...)
}

// The reference Redis has no modules, so it judges none of these transcripts.
func TestTranscripts(t *testing.T) {
	testkit.RunTranscripts(t, "testdata/*.txt", serve(t, map[string]string{"worker_threads": "1"}), serve(t, map[string]string{"worker_threads": "64"}))
}

func newClient(t testing.TB) *familykit.Client {
	return familykit.NewHandlers(t, familykit.Options{}, embedded.Families()...).Client(t)
}

// run runs commands that are separated by semicolons, and returns the last reply.
func run(t testing.TB, c testkit.Client, commands string) (reply string) {
	t.Helper()
	for command := range strings.SplitSeq(commands, "; ") {
		reply = testkit.Must(t, c, strings.Fields(command)...).String()
	}
	return reply
}

// items are the names of a range of numbers, with a prefix.
func items(prefix string, from, to int) (names []string) {
	for i := from; i < to; i++ {
		names = append(names, prefix+strconv.Itoa(i))
	}
	return names
}

func list(prefix string, from, to int) string { return strings.Join(items(prefix, from, to), " ") }

func TestRepliesOfRESP3(t *testing.T) {
	c := serve(t, nil).Dial(t)
	run(t, c, "HELLO 3; CF.RESERVE full 4 EXPANSION 0; CF.INSERT full ITEMS a a a a; TOPK.RESERVE top 1; TDIGEST.CREATE t; TDIGEST.ADD t 1.5 2.5")
	for _, step := range [][2]string{
		{"BF.ADD b a", "(true)"}, {"BF.MEXISTS b a b", "1) (true)\n2) (false)"}, {"BF.INFO b ITEMS", "1# Number of items inserted => (integer) 1"},
		{"CF.ADD c a", "(true)"}, {"CF.ADDNX c a", "(false)"}, {"CF.INSERTNX c ITEMS a b", "1) (integer) 0\n2) (integer) 1"},
		{"CF.INSERT full ITEMS a", "1) (false)"}, {"CF.COUNT c a", "(integer) 1"}, {"CF.DEL c a", "(true)"},
		{"TOPK.QUERY top a", "1) (false)"}, {"TDIGEST.MIN t", "(double) 1.5"}, {"TDIGEST.BYRANK t 2", "1) (double) inf"},
	} {
		testkit.Expect(t, c, step[1], strings.Fields(step[0])...)
	}
}

// workload has every write, and leaves a value of each type with several blocks.
var workload = "BF.ADD bloom a; BF.MADD bloom " + list("b", 0, 3000) + "; BF.RESERVE fixed 0.001 5 NONSCALING; BF.MADD fixed " + list("", 0, 9) +
	"; BF.INSERT named CAPACITY 9 ITEMS " + list("", 0, 30) +
	"; CF.ADD cuckoo a; CF.INSERT cuckoo ITEMS " + list("c", 0, 5000) + "; CF.DEL cuckoo c7; CF.COMPACT cuckoo; CF.RESERVE small 8; CF.INSERTNX small ITEMS " + list("", 0, 40) +
	"; CMS.INITBYPROB counts 0.001 0.01; CMS.INCRBY counts " + list("", 0, 600) + "; CMS.MERGE counts 2 counts counts WEIGHTS 3 -1" +
	"; TOPK.RESERVE top 300 40 3 0.92; TOPK.ADD top " + list("", 0, 900) + "; TOPK.INCRBY top " + list("", 0, 900) +
	"; TDIGEST.CREATE digest; TDIGEST.ADD digest " + list("0.", 1, 3000) + "; TDIGEST.MERGE merged 2 digest digest COMPRESSION 30; TDIGEST.ADD merged 7 -1e300"

func digestOf(t testing.TB, c testkit.Client, keys ...string) string {
	t.Helper()
	return testkit.Must(t, c, append([]string{"DEBUG", "DIGEST-VALUE"}, keys...)...).String()
}

var workloadKeys = strings.Fields("bloom fixed named cuckoo small counts top digest merged")

var debugging = map[string]string{"enable_debug_command": "yes"}

// Followers compare digests, so a processor or a version that finds others here would be taken for damaged.
func TestContentIsTheSameOnEveryProcessor(t *testing.T) {
	c := serve(t, debugging).Dial(t)
	run(t, c, workload)
	testkit.Expect(t, c, "123df243ddf03381cad63bc180c0a306b5e3ed0a", "DEBUG", "DIGEST")
}

func TestEffectsGiveTheSameValuesUnderOtherSettings(t *testing.T) {
	h := familykit.NewHandlers(t, familykit.Options{Record: true}, embedded.Families()...)
	leader, follower := h.Client(t), newClient(t)
	limits := object.DefaultLimits
	limits.BloomErrorRate, limits.BloomCapacity, limits.BloomExpansion = 0.2, 50, 3
	limits.CuckooCapacity, limits.CuckooBucketSize, limits.CuckooIterations, limits.CuckooExpansion = 64, 4, 7, 2
	h.Set.SetLimits(limits)
	run(t, leader, workload)
	for _, effect := range h.Take().Effects {
		follower.Line(effect)
	}
	for _, key := range workloadKeys {
		if leader.Must("DUMP", key).Text() != follower.Must("DUMP", key).Text() {
			t.Errorf("the effects give another %s", key)
		}
	}
	run(t, leader, "BF.ADD bloom a; BF.MADD fixed x; CF.ADDNX cuckoo a; CF.DEL cuckoo missing; CMS.INCRBY counts a 0; TDIGEST.QUANTILE digest 0.5")
	if effects := h.Take().Effects; len(effects) > 0 {
		t.Errorf("commands that change nothing have the effects %q", effects)
	}
}

func TestGrowthBeyondMaxMemoryIsRefused(t *testing.T) {
	const refusal = "(error) OOM the value would not fit into max_memory"
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		c := serve(t, map[string]string{"max_memory": "64MiB", "eviction_policy": policy}).Dial(t)
		run(t, c, "SET bystander v; BF.RESERVE bloom 0.01 2000 EXPANSION 32768; BF.MADD bloom "+list("", 0, 2000)+
			"; CF.RESERVE cuckoo 4096 EXPANSION 32768; CF.INSERT cuckoo ITEMS a a a a")
		for _, command := range []string{"BF.RESERVE k 0.01 100000000", "CF.RESERVE k 100000000", "CMS.INITBYDIM k 10000000 5", "TOPK.RESERVE k 10000000", "CF.ADD cuckoo a"} {
			testkit.Expect(t, c, refusal, strings.Fields(command)...)
		}
		if reply := run(t, c, "BF.MADD bloom "+list("more", 0, 30)); !strings.HasSuffix(reply, refusal) {
			t.Errorf("a filter that cannot grow answers %s", reply)
		}
		testkit.Expect(t, c, "1) (integer) 1\n2) (integer) -1\n3) (integer) -1", "CF.INSERT", "cuckoo", "ITEMS", "b", "a", "c")
		testkit.Expect(t, c, "(integer) 3", "DBSIZE")
	}
}

func TestQuotaRefusesASizeThatItHasNoRoomFor(t *testing.T) {
	c := serve(t, map[string]string{"eviction_policy": "noeviction", "database_limits": "db=0 maxmemory=10mb"}).Dial(t)
	run(t, c, "BF.RESERVE one 0.01 5000000")
	testkit.AwaitReply(t, c, "OOM", "EVAL", "redis.call('BF.RESERVE', KEYS[1], 0.01, 5000000) redis.call('DEL', KEYS[1])", "1", "two")
	if reply := testkit.Ask(t, c, "BF.RESERVE", "two", "0.01", "5000000"); !strings.Contains(reply, "OOM") {
		t.Errorf("a second filter is answered with %s", reply)
	}
	run(t, c, "BF.RESERVE three 0.01 500000")
}

func TestDeletedFilterLeavesItsRoomAtOnce(t *testing.T) {
	for setting, limit := range map[string]string{"max_memory": "64MiB", "database_limits": "db=0 maxmemory=64mb"} {
		c := serve(t, map[string]string{"eviction_policy": "noeviction", "worker_threads": "4", setting: limit}).Dial(t)
		const size = " 0.001 20000000" // 40 MB
		run(t, c, "BF.RESERVE day0"+size)
		if reply := run(t, c, "MULTI; DEL day0; BF.RESERVE day0"+size+"; EXEC"); reply != "1) (integer) 1\n2) OK" {
			t.Errorf("under %s, a transaction that replaces a filter answers %s", setting, reply)
		}
		run(t, c, "BF.ADD day0 a")
		testkit.Expect(t, c, "OK", "EVAL", "redis.call('DEL', KEYS[1]) return redis.call('BF.RESERVE', KEYS[1], 0.001, 20000000)", "1", "day0")
		run(t, c, "BF.ADD day0 a") // although a script, which may be undone, has freed nothing
		for day := range 4 {
			run(t, c, fmt.Sprintf("DEL day%d; BF.RESERVE day%d%s; BF.ADD day%[2]d a", day, day+1, size))
		}
	}
}

func TestScriptDoesNotEndBecauseAFilterGrows(t *testing.T) {
	c := serve(t, map[string]string{"max_memory": "64MiB", "eviction_policy": "noeviction"}).Dial(t)
	run(t, c, "CMS.INITBYDIM ballast 10000000 1; CF.RESERVE k 1024 EXPANSION 32768; CF.INSERT k ITEMS a a a a")
	testkit.Expect(t, c, "(error) OOM the value would not fit into max_memory", "CF.ADD", "k", "a")
	testkit.Expect(t, c, "(integer) 1", "EVAL", "return redis.call('CF.ADD', KEYS[1], 'a')", "1", "k")
}

// A follower has no limit, and would add the layer.
func TestItemsThatWereRefusedAreNoEffect(t *testing.T) {
	h := familykit.NewHandlers(t, familykit.Options{Record: true}, embedded.Families()...)
	c := h.Client(t)
	run(t, c, "BF.RESERVE bloom 1e-9 2 EXPANSION 32768; CF.RESERVE cuckoo 1024 EXPANSION 32768")
	h.Set.SetLimit(shard.Limit{MaxMemory: 100 << 10, Rules: h.Set.Rules()})
	h.Take()
	run(t, c, "BF.MADD bloom a b c a; CF.INSERT cuckoo ITEMS a a a a a b; BF.MADD bloom d")
	if got, want := h.Take().Effects, []string{"BF.MADD bloom a b", "CF.INSERT cuckoo ITEMS a a a a"}; !slices.Equal(got, want) {
		t.Errorf("got the effects %q, want %q", got, want)
	}
}

func TestChunksCarryAFilter(t *testing.T) {
	c := serve(t, debugging).Dial(t)
	run(t, c, workload+"; BF.RESERVE long 0.01 13000000; BF.MADD long "+list("", 0, 500))
	for key, kind := range map[string]string{"bloom": "BF", "long": "BF", "cuckoo": "CF"} {
		chunks := 0
		for position := "0"; ; chunks++ {
			reply := testkit.Must(t, c, kind+".SCANDUMP", key, position)
			if position = fmt.Sprint(reply.Elems[0].Int); position == "0" {
				break
			}
			chunk := strings.Clone(reply.Elems[1].Text())
			for _, kept := range []int{0, 1, len(chunk) / 2, len(chunk) - 1, len(chunk) % (1 << 20)} {
				if kept == len(chunk) {
					continue
				}
				if v, err := c.Do(kind+".LOADCHUNK", key+":copy", position, chunk[:kept]); err == nil && v.Err() == nil {
					t.Errorf("%s takes %d of the %d bytes at %s", key, kept, len(chunk), position)
				}
			}
			testkit.Must(t, c, kind+".LOADCHUNK", key+":copy", position, chunk)
		}
		if chunks < 3 || digestOf(t, c, key) != digestOf(t, c, key+":copy") {
			t.Errorf("%d chunks of %s give another filter", chunks, key)
		}
	}
}

func TestFilterTakesLittleMoreThanItsBits(t *testing.T) {
	c := serve(t, nil).Dial(t)
	run(t, c, "BF.RESERVE k 0.01 1000000")
	bytes, used := testkit.Must(t, c, "BF.INFO", "k", "SIZE").Elems[0].Int, testkit.Must(t, c, "MEMORY", "USAGE", "k").Int
	if ratio := float64(used) / float64(bytes); ratio < 1 || ratio > 1.02 {
		t.Errorf("a filter of %d bytes takes %d", bytes, used)
	}
}

func TestUsualCommandsAllocateNothing(t *testing.T) {
	c := newClient(t)
	run(t, c, workload+"; CF.RESERVE roomy 100000")
	for _, command := range []string{"BF.ADD bloom a", "BF.EXISTS bloom a", "CF.ADDNX roomy a", "CF.EXISTS roomy a", "CMS.INCRBY counts a 1", "CMS.QUERY counts a", "TOPK.ADD top a"} {
		if n := c.Allocations(command); n > 0 {
			t.Errorf("%s allocates %v times", command, n)
		}
	}
}

func TestMergesEndBeforeTheWeightOverflows(t *testing.T) {
	c := newClient(t)
	run(t, c, "TDIGEST.CREATE t COMPRESSION 10; TDIGEST.ADD t "+list("", 0, 64)+strings.Repeat("; TDIGEST.MERGE t 1 t", 45))
	testkit.Expect(t, c, "(error) ERR T-Digest: overflow detected", "TDIGEST.MERGE", "t", "1", "t")
	c.Must("RESTORE", "copy", "0", c.Must("DUMP", "t").Text())
	testkit.Expect(t, c, fmt.Sprint("1) (integer) ", int64(1)<<51), "TDIGEST.RANK", "copy", "100")
}

// Redis may save as many centroids as it has allocated.
func TestFullDigestOfRedisTakesMore(t *testing.T) {
	const capacity = 16
	c, w := newClient(t), rdb.NewPlainWriter(rdb.Version)
	m := w.Module(rdb.ModuleNamed("TDIS-TYPE"))
	for _, x := range []float64{1, 1, capacity} {
		m.Double(x)
	}
	for _, n := range []uint64{capacity, capacity, 0, 0} {
		m.Unsigned(n)
	}
	m.Double(capacity)
	m.Double(0)
	for i := range capacity {
		m.Double(float64(i + 1))
	}
	for range capacity {
		m.Double(1)
	}
	m.End()
	c.Must("RESTORE", "k", "0", string(w.Payload()))
	c.Must("TDIGEST.ADD", "k", "0")
	if facts := c.Must("TDIGEST.INFO", "k").Elems; facts[5].Int+facts[7].Int >= capacity || facts[13].Int != capacity+1 {
		t.Errorf("the digest has outgrown its capacity: %v", facts)
	}
}

// An import can be repeated, because it passes over a key that has the fingerprint of the source's value.
func TestRestoredValueKeepsItsFingerprint(t *testing.T) {
	c := newClient(t)
	sum := func(payload string) fingerprint.Sum {
		p, err := rdb.OpenPayload([]byte(payload))
		if err != nil {
			t.Fatal(err)
		}
		s, err := fingerprint.Of(p, 0)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	transcript, err := os.ReadFile("testdata/payloads.txt")
	if err != nil {
		t.Fatal(err)
	}
	restored := 0
	for line := range strings.Lines(string(transcript)) {
		words, _ := testkit.Split(strings.TrimSpace(line))
		if len(words) == 0 || words[0] != "RESTORE" {
			continue
		}
		key, payload := words[1], words[3]
		if c.Must(words...); sum(c.Must("DUMP", key).Text()) != sum(payload) {
			t.Errorf("%s has another fingerprint than in Redis", key)
		}
		for _, use := range uses {
			c.Line(strings.ReplaceAll(use, " k", " "+key))
		}
		if restored++; sum(c.Must("DUMP", key).Text()) == sum(payload) {
			t.Errorf("%s keeps its fingerprint through changes", key)
		}
	}
	if restored == 0 {
		t.Error("the transcript has no payloads")
	}
}
