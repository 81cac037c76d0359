package merging

import (
	"bytes"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/bitmap"
	"hyperkv/engine/internal/commands/connection"
	"hyperkv/engine/internal/commands/geo"
	"hyperkv/engine/internal/commands/hashes"
	"hyperkv/engine/internal/commands/hyperloglog"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/lists"
	"hyperkv/engine/internal/commands/scripting"
	"hyperkv/engine/internal/commands/sets"
	"hyperkv/engine/internal/commands/sorting"
	"hyperkv/engine/internal/commands/streams"
	texts "hyperkv/engine/internal/commands/strings"
	"hyperkv/engine/internal/commands/zsets"
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/clock"
	"hyperkv/internal/config"
	"hyperkv/internal/effect"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

var families = withoutSyntax(append(datatype.Families(), texts.Family, bitmap.Family, lists.Family, hashes.Family, sets.Family, zsets.Family, hyperloglog.Family,
	geo.Family, sorting.Family, keys.Family, scripting.Family, streams.Family, connection.Family, engine.Transactions,
	engine.Family{Name: "crdt", Commands: []engine.Command{ClearCommand}}))

// withoutSyntax saves the time in which each engine would parse that.
func withoutSyntax(all []engine.Family) []engine.Family {
	for i := range all {
		all[i].Commands = slices.Clone(all[i].Commands)
		for j := range all[i].Commands {
			all[i].Commands[j].Syntax = ""
		}
	}
	return all
}

const (
	beginning = 1_800_000_000_000
	ms        = time.Millisecond
)

// A world is sites with real engines, whose links, logs and clocks a test has in its hands.
type world struct {
	olderLevel int // of older sites; 0 is the first level

	t      testing.TB
	random *rand.Rand
	keys   []string
	used   PartitionSet // by these keys; the others are left out, which is faster
	sites  []*site
	links  map[[2]*site][]*link // from, to
	// backlog is site_backlog.
	backlog     int
	waveBytes   int  // see Book.waveBytes
	atomicBytes int  // see Book.atomicBytes
	grows       bool // sites may come
	// journalEntriesMax is that of the Books.
	journalEntriesMax int
	// policy makes the sites caches, with more memory than they need: see evict.
	policy    string
	shardsMin int
	absent    []Peer // further peers, which never connect
	// collectsAlone is a site that is to collect its tombstones before it meets the others.
	collectsAlone *site
	// learnsLevels makes sites begin without the levels of the others.
	learnsLevels bool
	story        []string
	log          bytes.Buffer
	counts       Counts // of books that are gone
}

type site struct {
	*world
	number  int
	clock   *clock.Manual
	engine  *engine.Engine
	client  *engine.Client
	books   []*Book
	dropped map[*site]bool // whom it has left behind
	lives   uint64
	// firstRelease makes the site merge as the first release did, from its next start on.
	firstRelease bool
	// isOlder makes the site's links those of a release with the world's olderLevel.
	isOlder bool
	// isHeld makes the site a cluster that cannot rise to dotsLevel. Its ends of a link still hear the other site's level.
	isHeld bool

	mu      sync.Mutex
	records [][]effect.Effect
	// listedMax is the longest list of effects that a unit has held in memory.
	listedMax int
}

// A link has the frames that are on their way.
type link struct {
	outlet           *Outlet
	inlet            *Inlet
	changes, reports [][]byte
}

func newWorld(t testing.TB, seed uint64, sites int, keys ...string) *world {
	w := &world{t: t, random: rand.New(rand.NewPCG(seed, 16)), keys: keys, links: map[[2]*site][]*link{}, backlog: 1 << 20}
	for _, key := range keys {
		w.used.Add(slot.PartitionOf([]byte(key)))
	}
	for range sites {
		w.addSite()
	}
	return w
}

// close is not left to a cleanup, which after a panic would wait for a turn that is never given back.
func (w *world) close() {
	for _, s := range w.sites {
		s.stop()
	}
	w.sites = nil
}

func (w *world) tell(format string, args ...any) {
	w.story = append(w.story, fmt.Sprintf(format, args...))
}

func (w *world) fail(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s\n%s\n%s", strings.Join(w.story, "\n"), &w.log, fmt.Sprintf(format, args...))
}

func (w *world) addSite() *site {
	s := &site{world: w, number: len(w.sites) + 1, clock: clock.NewManual(beginning), dropped: map[*site]bool{}}
	if len(w.sites) > 0 {
		s.clock = clock.NewManual(w.sites[0].clock.NowMillis())
	}
	w.sites = append(w.sites, s)
	s.start(nil)
	for _, other := range w.sites {
		other.tellOfPeers()
	}
	return s
}

func (s *site) tellOfPeers() {
	var peers []int
	for _, other := range s.sites {
		if other != s {
			peers = append(peers, other.number)
		}
	}
	s.each(func(b *Book) {
		for _, site := range peers {
			if !s.learnsLevels && b.levels.named[site] == 0 {
				b.levels.named[site] = topology.Level
			}
		}
		b.SetPeers(peers)
		b.SetOwnLevel(s.ownLevel())
	})
}

func (s *site) ownLevel() int {
	if s.isHeld {
		return dotsLevel - 1
	}
	return topology.Level
}

// start makes an engine with some number of shards of the records, and lets before change it before it is a site.
func (s *site) start(before func()) {
	c, err := config.FromMap(map[string]string{"site_id": strconv.Itoa(s.number), "worker_threads": strconv.Itoa(max(1+s.random.IntN(3), s.shardsMin)), "databases": "2",
		"hash-max-listpack-entries": strconv.Itoa(s.random.IntN(4)), "stream-node-max-entries": "2"})
	if err == nil {
		s.engine, err = engine.New(engine.Options{Config: c, Families: families, Clock: s.clock, Seed: 1 + s.random.Uint64N(1000)})
	}
	if err != nil {
		s.t.Fatal(err)
	}
	s.applyPolicy()
	set := s.engine.Shards
	set.ActiveExpiry.Store(false)
	replayer := s.engine.NewReplayer(0, 1000)
	for _, record := range s.records {
		for _, e := range record {
			if err := replayer.Play(e.Database, e.Args, true); err != nil {
				s.fail("replay %q: %v", e.Args, err)
			}
		}
	}
	set.NewExclusive().Run(false, func(c *shard.Call) { c.SetPackedEffects(s.record) })
	set.SetUndivided(true) // since there is one log for all
	if s.client, _ = s.engine.NewClient(); before != nil {
		before()
	}
	s.books = nil
	for _, sh := range set.Shards {
		sh.Do(func() {
			var b *Book
			b, err = Open(s.engine, sh, Options{Site: s.number, Random: s.newLife(), Log: slog.New(slog.NewTextHandler(&s.log, nil)),
				Has: func(p int) bool { return s.used.Has(p) && p*len(set.Shards)/slot.Partitions == sh.Index }})
			s.books = append(s.books, b)
		})
		if err != nil {
			s.fail("open: %v", err)
		}
		s.books[sh.Index].ignoresLateWrites, s.books[sh.Index].waveBytes = s.firstRelease, s.waveBytes
		s.books[sh.Index].removesUnread = s.number%2 == 0
		s.books[sh.Index].atomicBytes, s.books[sh.Index].journalEntriesMax = s.atomicBytes, s.journalEntriesMax
	}
	s.tellOfPeers()
}

// newLife is often one that the site has had.
func (s *site) newLife() uint64 {
	s.lives++
	return s.lives<<16*(ledger.AdoptingLife-1) + s.lives/4%3
}

func (s *site) record(_ []*shard.Shard, effects []effect.Effect) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listedMax = max(s.listedMax, len(effects))
	effects = slices.Clone(effect.Unpack(effects, math.MaxInt))
	for i := range effects {
		effects[i].Args = slices.Clone(effects[i].Args)
		for j, arg := range effects[i].Args {
			effects[i].Args[j] = bytes.Clone(arg)
		}
	}
	s.records = append(s.records, effects)
}

func (s *site) stop() {
	for _, other := range s.sites {
		s.cut(s, other)
		s.cut(other, s)
	}
	s.counts.add(s.bookCounts())
	s.books = nil
	_ = s.client.Close()
	s.engine.Close()
}

func (s *site) bookCounts() (sum Counts) {
	s.each(func(b *Book) { sum.add(b.Counts()) })
	return sum
}

// restart loses so many of the last records.
func (s *site) restart(lost int) {
	s.tell("site %d starts again without %d records", s.number, lost)
	s.stop()
	s.records = s.records[:max(len(s.records)-lost, 0)]
	s.clock.Advance(ms)
	s.start(nil)
}

func (s *site) each(f func(*Book)) {
	for _, b := range s.books {
		under(b, func() { f(b) })
	}
}

func under(b *Book, f func()) {
	if !b.shard.Enter() {
		b.shard.Do(f)
		return
	}
	f()
	b.shard.Exit()
}

// do runs a command, and returns the reply in few words.
func (s *site) do(words ...string) string {
	reply := s.ask(words...)
	s.tell("site %d: %q: %s", s.number, words, reply)
	return reply
}

func (s *site) ask(words ...string) string {
	if words[0] == "EVICT" {
		return s.evict()
	}
	v, err := s.client.Do(words...)
	if err != nil {
		return err.Error()
	}
	return brief(v)
}

func brief(v resp.Value) string {
	switch {
	case v.Null:
		return "nil"
	case v.Kind == resp.KindArray || v.Kind == resp.KindSet || v.Kind == resp.KindMap:
		var parts []string
		for _, e := range v.Elems {
			parts = append(parts, brief(e))
		}
		return "[" + strings.Join(parts, " ") + "]"
	case v.Kind == resp.KindInt:
		return strconv.FormatInt(v.Int, 10)
	}
	return string(v.Str)
}

// show is all that sites must agree on of a key.
func (s *site) show(key string) (shown string) {
	sorted := func(size int, words ...string) string {
		v, _ := s.client.Do(words...)
		var parts []string
		for some := range slices.Chunk(v.Elems, size) {
			part := brief(some[0])
			if size == 2 {
				part += "=" + brief(some[1])
			}
			if at := s.ask(words[0][:1]+"PEXPIRETIME", key, [...]string{1: "MEMBERS", 2: "FIELDS"}[size], "1", brief(some[0])); at != "[-1]" {
				part += "@" + at
			}
			parts = append(parts, part)
		}
		slices.Sort(parts)
		return "{" + strings.Join(parts, " ") + "}"
	}
	switch s.ask("TYPE", key) {
	case "none":
		return "nil"
	case "string":
		if shown = s.ask("GET", key); hyperloglog.IsSketch([]byte(shown)) {
			shown = fmt.Sprintf("sketch %x", shard.Hash([]byte(shown)))
		}
	case "set":
		shown = sorted(1, "SMEMBERS", key)
	case "hash":
		shown = sorted(2, "HGETALL", key)
	case "trietype0":
		shown = s.showSuggestions(key)
	case "MBbloom--", "MBbloomCF", "CMSk-TYPE", "TopK-TYPE", "TDIS-TYPE":
		shown = s.showSketch(key)
	case "zset":
		shown = s.ask("ZRANGE", key, "0", "-1", "WITHSCORES")
	case "list":
		shown = s.ask("LRANGE", key, "0", "-1")
	case "ReJSON-RL":
		shown = s.showDocument(key, ".")
	case "stream":
		shown = s.ask("XRANGE", key, "-", "+")
		groups, _ := s.client.Do("XINFO", "GROUPS", key)
		for _, g := range groups.Elems {
			shown += " " + brief(g.Elems[1])
		}
	}
	if at, _ := strconv.ParseInt(s.ask("PEXPIRETIME", key), 10, 64); at > 0 {
		shown += fmt.Sprintf(" until %d", at-beginning)
	}
	return shown
}

// expire lets all go whose time has come.
func (s *site) expire() {
	set := s.engine.Shards
	set.ActiveExpiry.Store(true)
	set.ClockChanged()
	set.ExpireDue()
	set.ActiveExpiry.Store(false)
}

func (w *world) connect(from, to *site) []*link {
	if links := w.links[[2]*site{from, to}]; links != nil || from == to {
		return links
	}
	var links []*link
	namedBy := func(s *site) int {
		if from.isOlder || to.isOlder {
			return max(w.olderLevel, topology.LevelFirst)
		}
		return s.ownLevel()
	}
	for _, a := range from.books {
		for _, b := range to.books {
			if shared := a.owned.And(b.owned); !shared.IsEmpty() {
				l := new(link)
				under(a, func() { l.outlet = a.NewOutlet(to.number, namedBy(to), shared, func() {}) })
				under(b, func() { l.inlet = b.NewInlet(from.number, namedBy(from), shared) })
				links = append(links, l)
			}
		}
	}
	w.links[[2]*site{from, to}] = links
	return links
}

func (w *world) cut(from, to *site) {
	for _, l := range w.links[[2]*site{from, to}] {
		under(l.outlet.book, l.outlet.Close)
		under(l.inlet.book, l.inlet.Close)
	}
	delete(w.links, [2]*site{from, to})
}

// The steps of a link.
const (
	stepReport = 1 << iota
	stepHear
	stepGather
	stepTake
	allSteps = 1<<iota - 1
)

// carry takes some steps on the links from one site to another, and says whether changes have arrived.
func (w *world) carry(from, to *site, steps int) (arrived bool) {
	for _, l := range w.connect(from, to) {
		took, err := l.carry(steps)
		if arrived = arrived || took; err == ErrStale {
			w.tell("link from %d to %d: %v", from.number, to.number, err)
			w.cut(from, to)
			return true
		} else if err != nil {
			w.fail("link from %d to %d: %v", from.number, to.number, err)
		}
	}
	if arrived {
		w.tell("%d → %d", from.number, to.number)
	}
	return arrived
}

func (l *link) carry(steps int) (arrived bool, err error) {
	for more := steps&stepReport != 0; more; {
		var frame []byte
		if under(l.inlet.book, func() { frame, more = l.inlet.Report(nil) }); len(frame) > 0 {
			l.reports = append(l.reports, frame)
		}
	}
	for ; steps&stepHear != 0 && len(l.reports) > 0 && err == nil; l.reports = l.reports[1:] {
		under(l.outlet.book, func() { err = l.outlet.Hear(l.reports[0]) })
	}
	for more := steps&stepGather != 0; more && err == nil; more = more && steps == allSteps {
		var frame []byte
		if under(l.outlet.book, func() { frame, more = l.outlet.Gather(nil) }); len(frame) > 0 {
			l.changes = append(l.changes, frame)
		}
	}
	for more := steps&stepTake != 0; more && len(l.changes) > 0 && err == nil; more, l.changes = steps == allSteps, l.changes[1:] {
		if err, arrived = l.inlet.Check(l.changes[0]), true; err == nil {
			under(l.inlet.book, func() { _, err = l.inlet.Take(l.changes[0]) })
		}
	}
	return arrived, err
}

func (s *site) tick() {
	s.each(func(b *Book) {
		for b.Tick(s.backlog); b.Reissue(); {
		}
	})
}

func (s *site) advance(sweeps bool) {
	peers := slices.Clone(s.absent)
	for _, other := range s.sites {
		if other != s {
			peers = append(peers, Peer{Site: other.number, LeftBehind: s.dropped[other]})
		}
	}
	s.tell("site %d advances", s.number)
	s.each(func(b *Book) {
		for b.Advance(peers); sweeps && b.Sweep(); {
		}
	})
}

func (s *site) audit() {
	s.each(func(b *Book) {
		for range 2 {
			for b.Audit() {
			}
		}
	})
}

// exchange lets some sites tell each other all that they have.
func (w *world) exchange(sites ...*site) {
	for quiet, rounds := 0, 0; quiet <= relayTicks+1; quiet, rounds = quiet+1, rounds+1 {
		for _, from := range sites {
			from.tick()
			for _, to := range sites {
				if w.carry(from, to, allSteps) {
					quiet = 0
				}
			}
		}
		if rounds > 100 {
			w.fail("the sites do not come to rest")
		}
	}
}

// settle is exchange, until all is settled too.
func (w *world) settle(sites ...*site) {
	for range 5 {
		w.exchange(sites...)
		for _, s := range sites {
			s.advance(true)
		}
	}
	w.exchange(sites...)
}

// noted is how many keys of the ledger have something that is not settled.
func (s *site) noted() (n int) {
	s.each(func(b *Book) { n += b.Status().Keys })
	return n
}

// agree checks that all sites show the same, and returns that of each key.
func (w *world) agree() map[string]string {
	w.t.Helper()
	shown := map[string]string{}
	for _, key := range w.keys {
		shown[key] = w.sites[0].show(key)
		for _, s := range w.sites[1:] {
			if other := s.show(key); other != shown[key] {
				w.fail("%s is %s at site 1, and %s at site %d\n%s\n%s", key, shown[key], other, s.number, w.sites[0].describe(key), s.describe(key))
			}
		}
	}
	return shown
}

// end lets all settle, and checks that nothing is left, and that nothing has gone wrong on the way.
func (w *world) end() map[string]string {
	w.t.Helper()
	w.exchange(w.sites...)
	before := w.agree()
	w.settle(w.sites...)
	for key, shown := range w.agree() {
		if shown != before[key] {
			w.fail("%s was %s before it was settled, and is %s", key, before[key], shown)
		}
	}
	for _, s := range w.sites {
		s.audit()
	}
	w.exchange(w.sites...)
	counts := w.counts
	for _, s := range w.sites {
		if counts.add(s.bookCounts()); s.noted() > 0 {
			w.fail("site %d still has notes of %d keys", s.number, s.noted())
		}
		for _, key := range w.keys {
			s.checkIndex(key)
		}
		s.checkPacks()
	}
	if counts.Divergences+counts.Failures > 0 || w.t.Failed() {
		w.fail("%+v", counts)
	}
	return before
}

func (s *site) describe(key string) (lines string) {
	s.each(func(b *Book) {
		if b.partitions[slot.PartitionOf([]byte(key))] != nil {
			lines = strings.Join(b.Describe(0, []byte(key)), "\n")
		}
	})
	return lines
}

// seen is a copy of the vector of a key.
func (s *site) seen(key string) ledger.Vector { return s.seenAt(key, "") }

// seenAt is that of a member, by its name with the tag.
func (s *site) seenAt(key, member string) (v ledger.Vector) {
	s.each(func(b *Book) {
		if p := b.partitions[slot.PartitionOf([]byte(key))]; p != nil {
			v = b.open(0, []byte(key), p).seenAt([]byte(member))
		}
	})
	return v
}
