package crdt_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/shard/crdt"
)

// Each step is later by all clocks than the one before, unless "tie" stands between them.
//
//	A SET k v       a command at a site
//	A>B             B hears of all that A has seen
//	report          all settle as far as they can without hearing of changes
//	sync            all hear of everything, and settle
//	A k = v         what a site shows of a key; * for all sites
var vectors = map[string]string{
	"the later SET wins":              "A SET k a; B SET k b; sync; * k = b; A SET k c; sync; B SET k d; sync; * k = d",
	"a SET that was seen is replaced": "A SET k a; A>B; tie; B SET k b; sync; * k = b",
	"the lower site wins a tie":       "B SET k b; tie; A SET k a; sync; * k = a",
	"DEL takes only the SET it saw":   "A SET k v1; B SET k v2; B>C; A>B; B k = v2; C DEL k; sync; * k = v1",
	"a deleted key stays deleted":     "A SET k v; sync; A DEL k; A>B; C>A; C>B; sync; * k = nothing",

	"increments add up":               "A INCRBY k 7; B INCRBY k 3; A k = 7; B k = 3; sync; * k = 10; A INCRBY k -3; B INCRBY k 6; sync; * k = 13",
	"float increments add up":         "A INCRBY k 0.1; B INCRBY k 0.2; C INCRBY k 1e-20; sync; * k = 0.30000000000000000001",
	"INCR counts on top of SET":       "A SET k 10; sync; A SET k 5; B INCRBY k 2; sync; * k = 7",
	"INCR does not show on a word":    "A SET k 10; sync; A SET k word; B INCRBY k 2; sync; * k = word",
	"two DELs subtract once":          "A INCRBY k 10; A>B; A>C; A DEL k; B DEL k; C INCRBY k 1; sync; * k = 1",
	"DEL takes only the INCRs it saw": "A INCRBY k 10; A>B; A INCRBY k 5; B DEL k; sync; * k = 5",
	"a counter begins anew":           "A INCRBY k 1; A>B; A DEL k; A INCRBY k 5; B>A; sync; * k = 5",

	"sets unite":               "A SADD k a; B SADD k b; sync; * k = [a b]; A SREM k a; B SADD k c; A SREM k c; sync; * k = [b c]",
	"SADD wins over SREM":      "A SADD k a; sync; B SADD k a; A SREM k a; sync; * k = [a]",
	"SADD survives DEL":        "A SADD k e1; sync; A SADD k e2; B DEL k; sync; * k = [e2]",
	"hashes unite":             "A HSET k f1 a; B HSET k f2 b; sync; * k = map[f1:a f2:b]",
	"scores are kept":          "A ZADD k x 1.1; sync; B ZADD k y 1.2; sync; * k = map[x:1.1 y:1.2]",
	"the later ZADD wins":      "A ZADD k x 1.1; B ZADD k x 2.1; sync; * k = map[x:2.1]",
	"ZADDs at one instant":     "A ZADD k x 1.1; tie; B ZADD k x 2.1; sync; * k = map[x:1.1]",
	"ZINCRBYs add up":          "A ZADD k x 1.1; sync; A ZINCRBY k x 1; B ZINCRBY k x 1; sync; * k = map[x:3.1]",
	"ZINCRBY rounds as floats": "A ZADD k x 0.1; A ZINCRBY k x 0.2; sync; * k = map[x:0.30000000000000004]; B ZINCRBY k x inf; sync; * k = map[x:+Inf]",
	"ZINCRBY survives ZREM":    "A ZADD k x 4.1; sync; A ZREM k x; B ZINCRBY k x 2; A k = nothing; B k = map[x:6.1]; sync; * k = map[x:2]",

	"pushes in turn":           "A LPUSH k hello; sync; B LPUSH k world; sync; * k = [world hello]",
	"insertions at one place":  "A LPUSH k x; sync; B LINSERT k 1 y2; A LINSERT k 1 y1; sync; * k = [x y1 y2]",
	"a push survives DEL":      "A LPUSH k x; sync; A LPUSH k y; B DEL k; sync; * k = [y]",
	"pops name their elements": "A LPUSH k x; A LPUSH k y; A LPUSH k z; sync; B RPOP k; sync; A RPOP k; B RPOP k; sync; * k = [z]; A RPOP k; B RPOP k; sync; * k = nothing",

	"sketches in turn":    "A PFADD k x; sync; B PFADD k y; sync; * k = 2",
	"sketches unite":      "A PFADD k x; B PFADD k y; C PFADD k y; sync; * k = 2",
	"DEL wins over PFADD": "A PFADD k e1; sync; A PFADD k e2; B DEL k; sync; * k = nothing",

	"entries of one millisecond": "B XADD k 110 b; A XADD k 110 a; sync; A XADD k 100 c; sync; * k = [110-1=a 110-2=b 110-257=c]",
	"XADD survives DEL":          "A XADD k 1 e1; sync; A DEL k; B XADD k 2 e2; sync; * k = [2-2=e2]",
	"groups unite":               "A XADD k 1 e; sync; A GROUP k g1 0; B GROUP k g2 0; sync; * k = [1-1=e g1@0 g2@0]",
	"DEL wins over a group":      "A XADD k 1 e; A GROUP k g1 0; sync; A DEL k; B GROUP k g2 0; sync; * k = nothing; A XADD k 2 f; sync; * k = [2-1=f]",
	"DESTROY wins over CREATE":   "A XADD k 1 e; sync; A GROUP k g 0; A>B; B DESTROY k g; C GROUP k g 0; sync; * k = [1-1=e]",
	"a group only advances":      "A XADD k 1 e; A GROUP k g 0; sync; A GROUP k g 130; B GROUP k g 110; sync; * k = [1-1=e g@130]",

	"the longer TTL wins":         "A SET k v; sync; B EXPIRE k 50; A EXPIRE k 10; sync; * k = v until 50",
	"PERSIST is the longest":      "A SET k v; sync; C PERSIST k; A EXPIRE k 10; B EXPIRE k 50; sync; * k = v",
	"a TTL can be shortened":      "A SET k v; A EXPIRE k 50; sync; A EXPIRE k 10; sync; * k = v until 10",
	"a write survives expiry":     "A SET k v; A EXPIRE k 10; sync; B SET k w; A DEL k; sync; * k = w",
	"a new key has no former TTL": "A SADD k a; A SADD k b; A EXPIRE k 10; sync; A SREM k a; B SREM k b; A>C; B>C; C SADD k c; sync; * k = [c]",

	"a key survives FLUSHALL":       "A SET a 1; A SET b 1; sync; A FLUSHALL; B SET c 1; sync; * a = nothing; * b = nothing; * c = 1",
	"the later type shows":          "A SET k v; B SADD k m; sync; * k = [m]; A DEL k; sync; * k = nothing",
	"a hidden type does not return": "A SET k v; B SADD k m; A>B; B SREM k m; B k = nothing; sync; * k = nothing",

	// A change arrives that has seen what is settled, and not the floor.
	"a settled INCR beside a SET": "A INCRBY k 1; B SET k 10; A>C; A>B; report; C DEL k; B>A; B>C; report; C>A; A k = 10",
	"DEL has hidden a type":       "B SADD k m1; C SET k v; A SADD k m2; A>B; A DEL k; B>C; C>B; C>A; report; B SADD k m3; A>B; A>C; report; B>A; A k = [m1 m3]",
	"FLUSHALL has hidden a type":  "B SADD k m1; C SET k v; A SADD k m2; A>B; A FLUSHALL; B>C; C>B; C>A; report; B SADD k m3; A>B; A>C; report; B>A; A k = [m1 m3]",
}

type (
	replica = crdt.Replica[crdt.Keyspace]
	delta   = crdt.Delta[crdt.Keyspace]
)

// A delivery brings a site all that another has seen; deltas are those of it that it lacks, in their order.
type delivery func(t *testing.T, to, from *replica, deltas []delta)

func applyAll(t *testing.T, to, _ *replica, deltas []delta) {
	for _, d := range deltas {
		must(t, to.Apply(d))
	}
}

var deliveries = map[string]delivery{
	"in order": applyAll,
	"shuffled": func(t *testing.T, to, _ *replica, deltas []delta) {
		for r := rand.New(rand.NewPCG(1, 2)); len(deltas) > 0; {
			i := r.IntN(len(deltas))
			if err := to.Apply(deltas[i]); !errors.Is(err, crdt.ErrEarly) {
				must(t, err)
				deltas = slices.Delete(deltas, i, i+1)
			}
		}
	},
	"as a state": func(t *testing.T, to, from *replica, _ []delta) { must(t, to.Merge(from.State())) },
	"twice":      func(t *testing.T, to, from *replica, deltas []delta) { applyAll(t, to, from, slices.Repeat(deltas, 2)) },
	"after a restart": func(t *testing.T, to, from *replica, deltas []delta) {
		stored, err := to.MarshalBinary()
		must(t, errors.Join(err, to.UnmarshalBinary(stored)))
		applyAll(t, to, from, deltas)
	},
}

func must(t testing.TB, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func TestVectors(t *testing.T) {
	for name, steps := range vectors {
		for way, deliver := range deliveries {
			t.Run(name+"/"+way, func(t *testing.T) { newSites(t, deliver).play(steps) })
		}
	}
}

// sites are A, B and C.
type sites struct {
	t        *testing.T
	deliver  delivery
	replicas []*replica
	deltas   []delta
	stamp    crdt.Stamp
}

func newSites(t *testing.T, deliver delivery) *sites {
	s := &sites{t: t, deliver: deliver, stamp: 10}
	for site := range crdt.Site(3) {
		s.replicas = append(s.replicas, crdt.NewReplica[crdt.Keyspace](site+1, 1, 2, 3))
	}
	return s
}

func (s *sites) play(steps string) {
	for step := range strings.SplitSeq(steps, "; ") {
		switch words := strings.Fields(step); {
		case step == "tie":
			s.stamp--
		case step == "report":
			settle(s.replicas...)
		case step == "sync":
			s.play("B>A; C>A; A>B; A>C; report")
		case step[1] == '>':
			s.tell(s.replicas[step[0]-'A'], s.replicas[step[2]-'A'])
		case len(words) > 2 && words[2] == "=":
			s.expect(step, words[1], strings.Join(words[3:], " "))
		default:
			s.stamp++
			s.deltas = append(s.deltas, s.replicas[step[0]-'A'].Change(s.stamp, func(e crdt.Event, keys crdt.Keyspace) crdt.Keyspace {
				if words[1] == "FLUSHALL" {
					return keys.Clear(e)
				}
				return keys.Change(words[2], run(e, keys.Get(words[2]), words[1], words[3:]))
			}))
		}
	}
}

func (s *sites) tell(from, to *replica) {
	s.deliver(s.t, to, from, slices.DeleteFunc(slices.Clone(s.deltas), func(d delta) bool {
		return !from.State().Seen.Has(d.Dot) || to.State().Seen.Has(d.Dot)
	}))
}

func (s *sites) expect(step, name, want string) {
	for i, r := range s.replicas {
		k := r.Value().Get(name)
		shown := showContent(k)
		if k.Deadline() != crdt.Never {
			shown += fmt.Sprint(" until ", k.Deadline())
		}
		if (step[0] == '*' || int(step[0]-'A') == i) && shown != want {
			s.t.Errorf("%s: %c shows %s", step, 'A'+i, shown)
		}
	}
}

func run(e crdt.Event, k crdt.Key, command string, args []string) crdt.Key {
	number := func(i int) float64 {
		n, _ := strconv.ParseFloat(args[i], 64)
		return n
	}
	switch command {
	case "SET":
		return k.Set(e, args[0], crdt.Never)
	case "DEL":
		return k.Clear(e)
	case "EXPIRE":
		return k.Expire(e, int64(number(0)))
	case "PERSIST":
		return k.Expire(e, crdt.Never)
	case "INCRBY":
		return crdt.Write(k, e, read[crdt.Cell](k).Add(e, amount(args[0])))
	case "HSET":
		return crdt.Write(k, e, crdt.Entry(args[0], read[crdt.Map[crdt.Cell]](k).Get(args[0]).Set(e, args[1])))
	case "SADD":
		return crdt.Write(k, e, read[crdt.Set](k).Add(e, args...))
	case "SREM":
		return crdt.Write(k, e, read[crdt.Set](k).Remove(e, args...))
	case "ZADD":
		return crdt.Write(k, e, read[crdt.ScoredSet](k).Set(e, args[0], number(1)))
	case "ZINCRBY":
		return crdt.Write(k, e, read[crdt.ScoredSet](k).Increase(e, args[0], number(1)))
	case "ZREM":
		return crdt.Write(k, e, read[crdt.ScoredSet](k).Remove(e, args...))
	case "LPUSH":
		return crdt.Write(k, e, read[crdt.Sequence](k).Insert(e, 0, args...))
	case "LINSERT":
		return crdt.Write(k, e, read[crdt.Sequence](k).Insert(e, int(number(0)), args[1]))
	case "RPOP":
		list := read[crdt.Sequence](k)
		return crdt.Write(k, e, list.Splice(e, list.Len()-1, list.Len()))
	case "PFADD":
		return crdt.Write(k, e, read[crdt.HyperLogLog](k).Add(e, args...))
	case "XADD":
		stream := read[crdt.Stream](k)
		id, _ := stream.NextID(e.Dot.Site(), uint64(number(0)))
		return crdt.Write(k, e, stream.Add(e, id, args[1]))
	case "GROUP":
		return crdt.Write(k, e, read[crdt.Stream](k).Advance(e, args[0], crdt.StreamID{Millis: uint64(number(1))}))
	case "DESTROY":
		return crdt.Write(k, e, read[crdt.Stream](k).RemoveGroup(e, args[0]))
	}
	panic("no such command: " + command)
}
