package merging

import (
	"strings"
	"testing"
)

// lateLives have what site 1 writes and lets run out, the write of site 2 after the deadline, and what remains.
var lateLives = []struct{ early, late, want string }{
	{"INCRBY k 10; 1 PEXPIRE k 10", "SET k 0", "0"},
	{"INCRBYFLOAT k 0.5; 1 PEXPIRE k 10", "MSET k 1", "1"},
	{"INCRBY k 10; 1 PEXPIRE k 10", "GETSET k 1", "1"},
	{"INCRBY k 10; 1 PEXPIRE k 10", "SETNX k 1", "1"},
	{"INCRBY k 10; 1 PEXPIRE k 10", "INCR k; 2 PEXPIREAT k 1800000050000", "1 until 50000"},
	{"SADD k a; 1 PEXPIRE k 10", "SADD k b; 2 PEXPIREAT k 1800000050000", "{b} until 50000"},
	{"HINCRBY k f 5; 1 PEXPIRE k 10", "HSET k f 1; 2 PEXPIREAT k 1800000050000", "{f=1} until 50000"},
	{"ZINCRBY k 5 a; 1 PEXPIRE k 10", "ZADD k 1 a; 2 PEXPIREAT k 1800000050000", "[[a 1]] until 50000"},
	{"RPUSH k a; 1 PEXPIRE k 10", "RPUSH k b; 2 PEXPIREAT k 1800000050000", "[b] until 50000"},
	{"XADD k 5 f a; 1 PEXPIRE k 10", "XADD k 6 f b; 2 PEXPIREAT k 1800000050000", "[[6-2 [f b]]] until 50000"},
	{"HSET k f 1; 1 HPEXPIRE k 10 FIELDS 1 f; 1 HINCRBY k f 10", "HSET k f 0", "{f=0}"},
	{"HSET k f 1 g 2; 1 HPEXPIRE k 10 FIELDS 1 f; 1 HINCRBY k f 10", "HSET k f 0", "{f=0 g=2}"},
}

// Neither the sweep, nor a restart, nor which site sends first changes the outcome.
func TestExpiredContentStaysGoneWheneverItIsSwept(t *testing.T) {
	for _, c := range lateLives {
		for _, before := range []string{"sweep", "nothing", "restart"} {
			for first := range 2 {
				w := newWorld(t, 1, 2, "k")
				w.tells("sync; 1 " + c.early + "; wait 20; 2 " + c.late)
				switch before {
				case "sweep":
					w.sites[0].expire()
				case "restart":
					w.sites[0].restart(0)
				}
				w.carry(w.sites[first], w.sites[1-first], allSteps)
				w.tells("sync; expire 1; expire 2; k = " + c.want)
				w.finish()
			}
		}
	}
}

// Site 2 is left behind, and its members expire. Site 1 writes afterwards. That ends as it does for connected sites, and as want
// says if an earlier release has settled the shared values.
func TestExpiryAtAReturningSiteSparesLaterWrites(t *testing.T) {
	for _, c := range []struct{ shared, expires, later, want string }{
		{"HSET k f old", "HPEXPIRE k 10 FIELDS 1 f", "HDEL k f; 1 HSET k g new", "{g=new}"},
		{"HSET k f old", "HPEXPIRE k 10 FIELDS 1 f", "HSET k f new g new", "{f=new g=new}"},
		{"HSET k f old g x", "HPEXPIRE k 10 FIELDS 1 f", "HSET k f new", "{f=new g=x}"},
		{"HSET k f old g x", "HGETEX k PX 10 FIELDS 1 f", "HSET k f old", "{f=old g=x}"},
		{"HSET k g x", "HSETEX k PX 10 FIELDS 1 f old", "HSET k f new", "{f=new g=x}"},
		{"HSET k g x", "HSETEX k PX 10 FIELDS 1 f old", "HSET k h new", "{g=x h=new}"},
		{"HINCRBY k f 5", "HPEXPIRE k 10 FIELDS 1 f; 2 HINCRBY k f 100", "HINCRBY k f 2", "{f=7}"},
		{"SADD k a b", "SPEXPIRE k 10 MEMBERS 1 a", "SADD k a", "{a b}"},
		{"SADD k a", "SPEXPIRE k 10 MEMBERS 1 a", "SREM k a; 1 SADD k b", "{b}"},
		{"SADD k a", "SPEXPIRE k 10 MEMBERS 1 a", "SET k text", "text"},
		{"SADD k a", "PEXPIRE k 10", "SADD k b", "{a b}"},
		// Site 2 writes again after the expiry.
		{"SADD k a", "PEXPIRE k 10; wait 20; 2 SADD k c", "SADD k b", "{a b c}"},
		{"SADD k a", "PEXPIRE k 10; wait 20; 2 SADD k c; 2 PEXPIRE k 10; wait 20; 2 SADD k d; 2 PEXPIREAT k 1800000050000", "SADD k b", "{a b d} until 50000"},
		{"SADD k a", "PEXPIRE k 10; wait 20; 2 SADD k c; 2 DEL k; 2 SADD k d", "SADD k b", "{b d}"},
		{"HSET k f old", "PEXPIRE k 10; wait 20; 2 HSET k f mine", "HSET k g new", "{f=mine g=new}"},
		{"HINCRBY k f 5", "PEXPIRE k 10; wait 20; 2 HINCRBY k f 100", "HINCRBY k f 2", "{f=107}"},
		{"HINCRBY k f 5", "HINCRBY k f 20; 2 PEXPIRE k 10; wait 20; 2 HINCRBY k f 100", "HINCRBY k f 2", "{f=107}"},
		{"HSET k f 5 g x", "HPEXPIRE k 10 FIELDS 1 f; wait 20; 2 HINCRBY k f 100", "HINCRBY k f 2", "{f=107 g=x}"},
		{"INCRBY k 5", "PEXPIRE k 10; wait 20; 2 INCRBY k 100", "INCRBY k 2", "107"},
		{"RPUSH k a", "PEXPIRE k 10; wait 20; 2 RPUSH k c", "RPUSH k b", "[a c b]"},
		{"ZADD k 1 a", "PEXPIRE k 10; wait 20; 2 ZADD k 3 c", "ZADD k 2 b", "[[a 1] [b 2] [c 3]]"},
		{"XADD k 5 f a", "PEXPIRE k 10; wait 20; 2 XADD k 7 f c", "XADD k 6 f b", "[[5-2 [f a]] [6-1 [f b]] [7-2 [f c]]]"},
	} {
		for _, sweep := range []string{"expire 2", "wait 1", "2 HGET k f; 2 SISMEMBER k a"} {
			steps := strings.Join([]string{"2 " + c.expires, "wait 20", sweep, "1 " + c.later}, "; ")
			const meeting = "sync; expire 1; expire 2; expire 3; k = "
			connected := newWorld(t, 1, 3, "k")
			connected.tells("2 " + c.shared + "; settle; " + steps + "; sync; expire 1; expire 2; expire 3")
			for settles, want := range map[bool]string{false: connected.end()["k"], true: c.want} {
				w := newWorld(t, 1, 3, "k")
				w.share("2 "+c.shared, settles)
				w.settleWithout(w.sites[1], steps)
				w.tells(meeting + want)
				w.finish()
			}
			connected.close()
		}
	}
}

func TestReturningSiteUnitesItsSketchWithTheSettledOne(t *testing.T) {
	w := newWorld(t, 1, 3, "k")
	w.tells("1 PFADD k a; settle")
	w.leaveBehind(w.sites[1], func() { w.tells("1 PFADD k b; 2 PFADD k c") })
	w.tells("sync; 1 PFCOUNT k → 3; 2 PFCOUNT k → 3; 3 PFCOUNT k → 3")
	w.finish()
}

// A message leaves before the deadline, and arrives when the other site has begun the key's next life.
func TestContentOnItsWayAcrossTheDeadlineStaysGone(t *testing.T) {
	for _, c := range []struct{ shared, sent, late, want string }{
		{"DEL k", "INCRBY k 10; 1 PEXPIRE k 10", "SET k 0", "0"},
		{"DEL k", "INCRBY k 10; 1 PEXPIRE k 10", "SET k 0; 2 PEXPIREAT k 1800000050000", "0 until 50000"},
		{"INCR k; 1 PEXPIRE k 10", "INCRBY k 10", "INCR k; 2 PEXPIREAT k 1800000050000 NX", "1 until 50000"},
		{"SADD k a; 1 PEXPIRE k 10", "SADD k b", "SADD k c; 2 PEXPIREAT k 1800000050000", "{c} until 50000"},
		{"HINCRBY k f 1; 1 PEXPIRE k 10", "HINCRBY k f 10", "HINCRBY k f 2; 2 PEXPIREAT k 1800000050000", "{f=2} until 50000"},
		{"RPUSH k a; 1 PEXPIRE k 10", "RPUSH k b", "RPUSH k c; 2 PEXPIREAT k 1800000050000", "[c] until 50000"},
		{"HSET k f 1; 1 HPEXPIRE k 10 FIELDS 1 f", "HINCRBY k f 10", "HSET k f 0", "{f=0}"},
		// A life that was made longer in time keeps what was on its way.
		{"SADD k a; 1 PEXPIRE k 10", "SADD k b; 2 PEXPIRE k 1000", "PEXPIREAT k 1800000050000", "{a b} until 50000"},
		{"INCR k; 1 PEXPIRE k 10", "INCRBY k 10; 2 PERSIST k", "INCR k", "12"},
	} {
		w := newWorld(t, 1, 2, "k")
		w.tells("1 " + c.shared + "; sync; 1 " + c.sent)
		w.carry(w.sites[0], w.sites[1], allSteps&^stepTake)
		w.tells("wait 20; 2 " + c.late)
		w.carry(w.sites[0], w.sites[1], stepTake)
		w.tells("sync; expire 1; expire 2; k = " + c.want)
		w.finish()
	}
}
