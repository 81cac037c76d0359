package merging

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/engine/internal/commands/hyperloglog"
	"hyperkv/shard/ledger"
)

// An expiryOracle judges stories in which one key gets deadlines. Sites expire and rescue the key when they happen to,
// so the oracle gives bounds. Each write adds a token of its own, and:
//
//   - A site must show a token, unless it has seen a DEL that has seen the token, or a deadline that has passed and
//     that either has seen the token or lies after the token's date.
//   - In the end no site may show a token that the only deadline of the story has seen.
//
// The deadline is that of the key, or that of one token's member. Sites restart while they hold overdue keys, and in
// some stories a site is left behind.
//
// Agreement alone proves nothing here: expiry is a change, so a write that one site wrongly expires goes at all sites.
type expiryOracle struct {
	*world
	kind                         tokenKind
	writes, deadlines, deletions []datedDeed
	// deadlinesMax keeps the oracle strict: each deadline excuses the loss of all that was written before it.
	deadlinesMax int
	// persistent says that sites go on writing when they know of a deadline. Such a site begins the key's new life
	// itself, which hides a merge that would not.
	persistent bool
	skewed     bool // the clocks differ
	// absences says that sites are left behind. Their expiries then yield, so no token has to go.
	absences bool
}

// A datedDeed is a command on the key.
type datedDeed struct {
	dot ledger.Dot
	// saw is what its site had seen of some member, and sawOfAll of all. They differ while the key arrives in pieces.
	saw, sawOfAll ledger.Vector
	// millis is the date of a write, or the deadline that was set: 0 for PERSIST.
	millis int64
	// member is what T stood for.
	member int
}

// A tokenKind is a way to put numbered tokens into the key, and to find them.
type tokenKind struct {
	// add has T for the token, and B for a number in which only the token's bit is set.
	add, read string
	// expire and persist are PEXPIREAT and PERSIST of the key, unless they are given. If they have a T, they are for
	// one member, and the tokens share a few members.
	expire, persist string
}

var tokenKinds = []tokenKind{
	{add: "INCRBY k B", read: "GET k"},
	{add: "HINCRBY k f B", read: "HGET k f"},
	{add: "HINCRBY k f B", read: "HGET k f", expire: "HPEXPIREAT k D FIELDS 1 f", persist: "HPERSIST k FIELDS 1 f"},
	{add: "SADD k T", read: "SMEMBERS k"},
	{add: "SADD k T", read: "SMEMBERS k", expire: "SPEXPIREAT k D MEMBERS 1 T", persist: "SPERSIST k MEMBERS 1 T"},
	{add: "HSET k T v", read: "HKEYS k"},
	{add: "HSET k T v", read: "HKEYS k", expire: "HPEXPIREAT k D FIELDS 1 T", persist: "HPERSIST k FIELDS 1 T"},
	{add: "ZADD k 1 T", read: "ZRANGE k 0 -1"},
	{add: "RPUSH k T", read: "LRANGE k 0 -1"},
	{add: "XADD k * f T", read: "XRANGE k - +"},
	{add: "PFADD k T", read: "GET k"},
}

// tokensMax keeps the sum of all tokens' bits within 64.
const tokensMax = 60

func (k tokenKind) counts() bool   { return strings.HasSuffix(k.add, "B") }
func (k tokenKind) sketches() bool { return strings.HasPrefix(k.add, "PFADD") }

func (k tokenKind) timesMembers() bool { return strings.HasSuffix(k.expire, "T") }

// sharedMembers is how many members the tokens share, if members have deadlines.
const sharedMembers = 3

func tokenName(token int) string { return fmt.Sprintf("<%d>", token) }

// sketchOfToken has, for each token, the HyperLogLog of that token alone.
var sketchOfToken [][]byte

func makeTokenSketches(t *testing.T) {
	w := newWorld(t, 1, 1, "k")
	defer w.close()
	for token := len(sketchOfToken); token < tokensMax; token++ {
		w.tells("1 DEL k; 1 PFADD k " + tokenName(token))
		sketchOfToken = append(sketchOfToken, []byte(w.sites[0].ask("GET", "k")))
	}
}

// has reports whether the reply to read shows a token.
func (k tokenKind) has(reply string, token int) bool {
	switch {
	case k.counts():
		sum, _ := strconv.ParseInt(reply, 10, 64)
		return sum>>token&1 == 1
	case k.sketches():
		with, ok := hyperloglog.Unite([]byte(reply), sketchOfToken[token])
		without, _ := hyperloglog.Unite([]byte(reply), []byte(reply))
		return ok && string(with) == string(without)
	}
	return strings.Contains(reply, tokenName(token))
}

func (s *site) seenOfAllAndSome(key string) (all, some ledger.Vector) {
	s.each(func(b *Book) {
		if p := b.partitionOf([]byte(key)); p != nil {
			all, some = slices.Clone(p.seen), p.ahead.Any()
			some.AddAll(all)
		}
	})
	return all, some
}

// do runs a command, and notes it in deeds unless the reply says that it has changed nothing. D stands for millis.
func (o *expiryOracle) do(s *site, deeds *[]datedDeed, millis int64, command string) {
	sawOfAll, saw := s.seenOfAllAndSome("k")
	member := len(o.writes)
	if o.kind.timesMembers() {
		member = o.random.IntN(sharedMembers)
	}
	command = strings.NewReplacer(" T", " "+tokenName(member), " B", " "+strconv.FormatInt(1<<member, 10), " D", " "+strconv.FormatInt(millis, 10)).Replace(command)
	if reply := s.do(strings.Fields(command)...); deeds != &o.writes && reply != "1" && reply != "[1]" {
		return
	}
	var last ledger.Dot // an expiry that the command has caused comes first
	for _, span := range s.seen("k") {
		if dot := span.Last; !saw.Has(dot) && dot.Later(last) {
			last = dot
		}
	}
	*deeds = append(*deeds, datedDeed{last, saw, sawOfAll, millis, member})
}

func (o *expiryOracle) work() {
	s := o.anySite()
	expire, persist := o.kind.expire, o.kind.persist
	if expire == "" {
		expire, persist = "PEXPIREAT k D", "PERSIST k"
	}
	// A rescue writes a counter's value, and of two such values one wins: so one site does both.
	timer := s
	if o.kind.counts() {
		timer = o.sites[0]
	}
	switch n := o.random.IntN(100); {
	case n < 40 && (len(o.writes) == tokensMax || !o.persistent && o.knowsDeadline(s)):
	case n < 40:
		o.do(s, &o.writes, s.clock.NowMillis(), o.kind.add)
	case n < 60 && len(o.deadlines) >= o.deadlinesMax:
		o.pass(time.Duration(o.random.IntN(8)) * ms)
	case n < 58:
		o.do(timer, &o.deadlines, timer.clock.NowMillis()+1+o.random.Int64N(12), expire)
	case n < 60:
		o.do(timer, &o.deadlines, 0, persist)
	case n < 62:
		o.do(s, &o.deletions, 0, "DEL k")
	case n < 75:
		o.tell("site %d lets keys expire", s.number)
		s.expire()
	case n < 78:
		o.pass(time.Duration(o.random.IntN(12)) * ms)
		s.restart(0)
	default:
		o.pass(time.Duration(o.random.IntN(8)) * ms)
	}
}

func (o *expiryOracle) knowsDeadline(s *site) bool {
	seen := s.seen("k")
	return slices.ContainsFunc(o.deadlines, func(d datedDeed) bool { return seen.Has(d.dot) })
}

// mayLack reports whether a site that has seen a vector has a reason not to show a write.
func (o *expiryOracle) mayLack(write datedDeed, seen ledger.Vector) bool {
	var now int64
	for _, s := range o.sites {
		now = max(now, s.clock.NowMillis())
	}
	return slices.ContainsFunc(o.deletions, func(d datedDeed) bool {
		return seen.Has(d.dot) && (d.saw.Has(write.dot) || o.kind.sketches() && !write.sawOfAll.Has(d.dot)) // DEL wins over PFADD
	}) || slices.ContainsFunc(o.deadlines, func(d datedDeed) bool {
		return seen.Has(d.dot) && o.covers(d, write) && d.millis != 0 && d.millis <= now && (d.millis > write.millis || d.saw.Has(write.dot))
	})
}

// covers reports whether a deadline is that of the key, or of the write's member.
func (o *expiryOracle) covers(deadline, write datedDeed) bool {
	return !o.kind.timesMembers() || deadline.member == write.member
}

// lost returns what a site wrongly lacks, "" for nothing.
func (o *expiryOracle) lost(s *site) string {
	shown := s.ask(strings.Fields(o.kind.read)...)
	ofAll, ofSome := s.seenOfAllAndSome("k")
	for token, write := range o.writes {
		if ofAll.Has(write.dot) && !o.mayLack(write, ofSome) && !o.kind.has(shown, write.member) {
			return fmt.Sprintf("site %d has lost token %d, and shows %q\n%s", s.number, token, shown, s.describe("k"))
		}
	}
	return ""
}

// immortal returns a token that has outlived the story's only deadline, "" for none. All sites must have all changes.
func (o *expiryOracle) immortal() string {
	if len(o.deadlines) != 1 || o.deadlines[0].millis == 0 || o.absences {
		return ""
	}
	deadline := o.deadlines[0]
	// A late write keeps earlier ones if it is a whole sketch, or if it arrives before a slow clock has reached the deadline.
	if (o.kind.sketches() || o.skewed) && slices.ContainsFunc(o.writes, func(w datedDeed) bool { return w.millis >= deadline.millis }) {
		return ""
	}
	shown := o.sites[0].ask(strings.Fields(o.kind.read)...)
	for token, write := range o.writes {
		rewritten := slices.ContainsFunc(o.writes, func(w datedDeed) bool { return w.member == write.member && !deadline.sawOfAll.Has(w.dot) })
		if !rewritten && o.covers(deadline, write) && o.kind.has(shown, write.member) {
			return fmt.Sprintf("token %d has outlived its deadline", token)
		}
	}
	return ""
}

// storyOfExpiry tells one, and returns the oracle's first objection.
func storyOfExpiry(w *world) (objection string) {
	o := &expiryOracle{world: w, kind: tokenKinds[w.random.IntN(len(tokenKinds))]}
	o.deadlinesMax = [...]int{1, 1, 2, 3, 5, tokensMax}[w.random.IntN(6)]
	o.persistent = w.random.IntN(3) == 0
	if o.skewed = w.random.IntN(4) == 0; o.skewed {
		for _, s := range w.sites {
			s.clock.Advance(time.Duration(w.random.IntN(10)) * ms)
		}
	} else {
		o.absences = w.random.IntN(3) == 0
	}
	for busy, steps := 5+w.random.IntN(4), 20+w.random.IntN(60); steps > 0 && objection == ""; steps-- {
		switch {
		case o.absences && w.random.IntN(20) == 0:
			w.leaveBehind(w.anySite(), o.work)
			w.pass(15 * ms) // a deadline that is still to come is a write, and is dated at the return
			w.settle(w.sites...)
		case w.random.IntN(8) < busy:
			o.work()
		default:
			w.weather()
		}
		objection = o.lost(w.anySite())
	}
	for _, wait := range []time.Duration{0, time.Second} {
		w.pass(wait)
		w.expireAll()
		for _, s := range w.sites {
			if objection == "" {
				objection = o.lost(s)
			}
		}
	}
	if o.absences {
		w.endHealed()
	} else {
		w.end()
	}
	if objection == "" {
		objection = o.immortal()
	}
	return objection
}

func TestExpiryTakesOnlyWhatTheOracleAllows(t *testing.T) {
	makeTokenSketches(t)
	eachStory(t, []string{"k"}, func(w *world) {
		if objection := storyOfExpiry(w); objection != "" {
			w.fail("%s", objection)
		}
	})
}

// The oracle is worth something only if it objects to the merge that lost writes.
func TestFirstReleaseLosesLateWrites(t *testing.T) {
	makeTokenSketches(t)
	const count = 30
	objections := 0
	for seed := range uint64(count) {
		w := newWorld(t, seed, 2, "k")
		w.downgrade(1, 2)
		if strings.Contains(storyOfExpiry(w), "has lost token") {
			objections++
		}
		w.close()
	}
	if t.Logf("the oracle objects to %d of %d stories", objections, count); objections < count/10 {
		t.Fail()
	}
}
