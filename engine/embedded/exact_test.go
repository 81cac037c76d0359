package embedded_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

// A followed is an engine, and another that repeats its effects as a follower does.
type followed struct {
	t                *testing.T
	leader, follower *lab
	atLeader         *engine.Client
	atFollower       *engine.Client
}

func newFollowed(t *testing.T) *followed {
	f := &followed{t: t, leader: newLab(t, 2, epoch), follower: newLab(t, 2, epoch)}
	f.atLeader, f.atFollower = f.leader.client(t), f.follower.client(t)
	f.leader.Shards.ActiveExpiry.Store(false)
	t.Cleanup(func() {
		f.atLeader.Close()
		f.atFollower.Close()
		f.leader.Close()
		f.follower.Close()
	})
	return f
}

// play runs the steps of a story, which semicolons part. Most are commands for the leader.
func (f *followed) play(story string) {
	f.t.Helper()
	for step := range strings.SplitSeq(story, ";") {
		switch words := strings.Fields(step); words[0] {
		case "later":
			f.leader.clock.Advance(50 * time.Millisecond)
		case "hold": // as a pause does that begins while writes are under way
			f.leader.Shards.ExpiryHeld.Add(1)
		case "follower":
			must(f.t, f.atFollower, words[1:]...)
		case "restore": // a key from its own dump
			must(f.t, f.atLeader, "RESTORE", words[1], "0", testkit.Must(f.t, f.atLeader, "DUMP", words[1]).Text(), "REPLACE")
		default:
			must(f.t, f.atLeader, words...)
		}
		f.repeat()
	}
}

func (f *followed) repeat() {
	f.t.Helper()
	changes := slices.Concat(f.leader.record.units...)
	f.leader.record.units = nil
	var err error
	f.follower.Shards.NewExclusive().Run(false, func(c *shard.Call) { err = f.follower.NewApplier().Repeat(c, changes) })
	if err != nil {
		f.t.Fatal(err)
	}
}

// compare ends a story.
func (f *followed) compare() {
	f.t.Helper()
	f.leader.Shards.ExpiryHeld.Store(0)
	f.follower.clock.Set(f.leader.clock.NowMillis())
	if have, want := f.follower.dataset(f.t), f.leader.dataset(f.t); !slices.Equal(have, want) {
		f.t.Errorf("the follower has\n%.2000q\nthe leader\n%.2000q", have, want)
	}
}

func wordsFrom(first, count int) string {
	var b strings.Builder
	for i := range count {
		fmt.Fprint(&b, " e", first+i)
	}
	return b.String()
}

func TestEffectsAreExact(t *testing.T) {
	testkit.SkipSerial(t)
	const (
		stream     = "XADD s 1 f v; XADD s 2 f v; XADD s 3 f v; XGROUP CREATE s g 0;"
		claimed    = stream + "XCLAIM s g c 0 1 FORCE RETRYCOUNT 9223372036854775807;"
		miscounted = stream + "XGROUP SETID s g 1 ENTRIESREAD 2;"
		sparse     = "CONFIG SET hll-sparse-max-bytes "
	)
	for name, story := range map[string]string{
		"pause inside MULTI": "SET k x PX 10; later; MULTI; CLIENT PAUSE 100000 WRITE; LPUSH k a; EXEC; CLIENT UNPAUSE",
		"expired counter":    "SET k 5 PX 10; hold; later; INCR k",
		"expired in script":  "SET k 5 PX 10; hold; later; EVAL return(redis.call('INCR',KEYS[1])) 1 k",
		"expired source":     "SADD a 1; SADD b 2; PEXPIRE a 10; hold; later; SUNIONSTORE d a b",
		"expired weight":     "RPUSH l a b; SET wa 9 PX 10; SET wb 1; hold; later; SORT l BY w* STORE d",
		"expired field":      "HSET h a 5 b 1; HPEXPIRE h 10 FIELDS 1 a; hold; later; HINCRBY h a 1",
		"expired member":     "SADD s a b; SPEXPIRE s 10 MEMBERS 1 a; hold; later; ZUNIONSTORE d 1 s; SADD s a",

		"claimed too often":      claimed + "XCLAIM s g c 0 1; restore s",
		"auto-claimed too often": claimed + "XAUTOCLAIM s g c 0 0; restore s",
		"read too often":         claimed + "XREADGROUP GROUP g c STREAMS s 0; restore s",

		"ties of a set":      "SET d old; SADD s x 3 1 2; SREM s x; follower DEBUG RELOAD; SORT s BY w* ALPHA STORE d; DEL s",
		"ties of many":       "CONFIG SET set-max-listpack-entries 2000; SADD s" + wordsFrom(0, 1500) + "; SORT s BY w* ALPHA STORE d; DEL s",
		"dense at follower":  "follower " + sparse + "10; PFADD h a b c; PFMERGE m h",
		"dense at leader":    "PFADD g a b; PFADD h a; EXPIRE h 100;" + sparse + "10; PFADD h b c; PFMERGE m g",
		"sparse at follower": "follower " + sparse + "9000; PFADD h" + wordsFrom(0, 2500),
		"sparse at leader":   sparse + "5000; PFADD h" + wordsFrom(0, 2500) + "; PFADD h a b c; PFMERGE m h; PFADD m" + wordsFrom(2500, 2500),

		"entries read":          miscounted + "XREADGROUP GROUP g c COUNT 1 STREAMS s >",
		"entries read, loaded":  miscounted + "follower DEBUG RELOAD",
		"entries read, counted": miscounted + "restore s",
	} {
		t.Run(name, func(t *testing.T) {
			f := newFollowed(t)
			f.play(story)
			f.compare()
		})
	}
}

// A follower may have less data than its leader, by which the same result is too much repetition.
func TestEffectsMayRepeatData(t *testing.T) {
	f := newFollowed(t)
	f.follower.Shards.RepeatedBytesMax = 0
	f.play("SETRANGE va 10000 x; RPUSH l" + strings.Repeat(" a", 200) + "; SORT l ALPHA GET v* STORE d")
	f.compare()
}

// Redis counts deliveries on beyond the largest that can be set.
func TestRestoreOfTooManyDeliveries(t *testing.T) {
	const largest = "9223372036854775807"
	redis := testkit.Redis(t).Dial(t)
	defer redis.Close()
	for _, line := range []string{"XADD s 1 f v", "XGROUP CREATE s g 0", "XCLAIM s g c 0 1 FORCE RETRYCOUNT " + largest, "XCLAIM s g c 0 1"} {
		testkit.Must(t, redis, strings.Fields(line)...)
	}
	c := newFollowed(t).atLeader
	must(t, c, "RESTORE", "s", "0", testkit.Must(t, redis, "DUMP", "s").Text())
	if have := must(t, c, "XPENDING", "s", "g", "-", "+", "1"); !strings.HasSuffix(have, " "+largest) {
		t.Errorf("pending: %s", have)
	}
}
