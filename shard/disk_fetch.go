package shard

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"hyperkv/internal/accounts"
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// Whoever knows which keys it is going to need fetches their values before it takes a turn. One who meets a stub all
// the same reads under the turn: so to fetch saves time, and nothing is wrong without it.

// A Need is a key whose value is going to be needed.
type Need struct {
	Database int
	Key      []byte
	Hash     uint64
	// portion is nil if the whole value is needed. args are those for its Select.
	portion *Portion
	args    [][]byte
}

// Portion is nil if the whole value is needed.
func (n *Need) Portion() *Portion { return n.portion }

// Needs are some, by the numbers of their shards.
type Needs [][]Need

// Add adds one, whose key is borrowed.
func (n *Needs) Add(set *Set, database int, key []byte) { n.AddPortion(set, database, key, nil, nil) }

// AddPortion is Add for a command with a Portion, which may be nil. The command's arguments are borrowed too.
func (n *Needs) AddPortion(set *Set, database int, key []byte, p *Portion, args [][]byte) {
	if p == nil || p.Select == nil {
		args = nil
	}
	if *n == nil {
		*n = make(Needs, len(set.Shards))
	}
	hash := Hash(key)
	at := &(*n)[set.Router.IndexOf(key, hash)]
	*at = append(*at, Need{database, key, hash, p, args})
}

// Widen makes each a need of the whole value.
func (n Needs) Widen() {
	for _, ofShard := range n {
		for i := range ofShard {
			ofShard[i].portion, ofShard[i].args = nil, nil
		}
	}
}

// Reset forgets all, and keeps the memory unless there were very many.
func (n Needs) Reset() {
	for i := range n {
		n[i] = emptied(n[i])
	}
}

// clonedArgBytesMax is how much of an argument Clone keeps. A longer one is a value, or a member whose leaf is not prefetched.
const clonedArgBytesMax = 16 << 10

// Clone borrows nothing.
func (n Needs) Clone() Needs {
	count, argCount, textBytes := 0, 0, 0
	for _, some := range n {
		for i := range some {
			count, argCount, textBytes = count+1, argCount+len(some[i].args), textBytes+len(some[i].Key)
			for _, arg := range some[i].args {
				textBytes += min(len(arg), clonedArgBytesMax)
			}
		}
	}
	all, needs, args, texts := make(Needs, len(n)), make([]Need, 0, count), make([][]byte, 0, argCount), make([]byte, 0, textBytes)
	clone := func(text []byte) []byte {
		texts = append(texts, text...)
		return texts[len(texts)-len(text):]
	}
	for i, some := range n {
		for _, need := range some {
			for _, arg := range need.args {
				args = append(args, clone(arg[:min(len(arg), clonedArgBytesMax)]))
			}
			need.Key, need.args = clone(need.Key), args[len(args)-len(need.args):]
			needs = append(needs, need)
		}
		all[i] = slices.Clip(needs[len(needs)-len(some):])
	}
	return all
}

// InMemory says that no value has to be fetched. It does not wait: a shard that stays busy makes it false. The caller
// holds no turn.
func (set *Set) InMemory(needs Needs) bool {
	for i, some := range needs {
		s := set.Shards[i]
		if len(some) == 0 || s.disk.counts.allInMemory() {
			continue
		}
		if !set.EnterSoon(set.Shards[i : i+1]) {
			return false
		}
		found := false
		s.eachNeeded(some, func(need int, e keyspace.Entry) { found = found || s.lacks(&some[need], e) })
		if s.Exit(); found {
			return false
		}
	}
	return true
}

// eachNeeded visits the needs whose keys exist, by their indexes.
func (s *Shard) eachNeeded(needs []Need, visit func(need int, e keyspace.Entry)) {
	for i := 0; i < len(needs); i += KeysNear {
		some := needs[i:min(i+KeysNear, len(needs))]
		for _, n := range some {
			if db := s.database(n.Database); db != nil && len(some) > 1 {
				db.PrefetchBucket(n.Hash)
			}
		}
		for _, n := range some {
			if db := s.database(n.Database); db != nil && len(some) > 1 {
				db.PrefetchRecord(n.Hash)
			}
		}
		for j, n := range some {
			if db := s.database(n.Database); db != nil {
				if e := db.Find(n.Hash, n.Key); e.Exists() {
					visit(i+j, e)
				}
			}
		}
	}
}

// A read is that of one value, for all who want it at the same time. Safe for concurrent use.
type read struct {
	Address
	short bool  // enough to be requested
	bytes int64 // of the whole value
	// paged is the type of a value that is read without its leaves, and otherwise object.None.
	paged object.Type
	once  sync.Once
	value Segments
	err   error
}

// A readJob is a read that somebody waits for, or up to requestedMax short ones. Those are requested together, and then
// read in a row: the disk has them side by side all the same, and one thread sleeps for all (BenchmarkReads in
// internal/systemtest/storage).
type readJob struct {
	reads   []*read
	waiting *sync.WaitGroup
}

const requestedMax = 32

// read is the life of one who does reads. A new goroutine for each would spend a tenth of the time on its stack.
func (d *setDisk) read(closed <-chan struct{}) {
	var addresses []Address
	for {
		select {
		case j := <-d.reads:
			if len(j.reads) > 1 {
				addresses = addresses[:0]
				for _, r := range j.reads {
					addresses = append(addresses, r.Address)
				}
				d.Request(addresses)
			}
			for _, r := range j.reads {
				r.once.Do(func() { r.value, r.err = d.readValue(r.Address, r.bytes, r.paged) })
			}
			j.waiting.Done()
		case <-closed:
			return
		}
	}
}

// readValue reads a value of so many bytes, or only its nodes and ends; paged is as in a read. The caller releases the Segments.
func (d *setDisk) readValue(at Address, bytes int64, paged object.Type) (Segments, error) {
	if paged != object.None {
		return readPaged(d.Backend, at.Number, paged)
	}
	if at.Parted && bytes >= scannedBytesMin {
		return scanValue(d.Backend, at.Number)
	}
	return d.ReadValue(at)
}

// pagedType is read.paged for a stub, and a command with a Portion.
func (set *Set) pagedType(stub keyspace.Entry, p *Portion) object.Type {
	if set.loadsPaged(stub, p) {
		return stub.Type()
	}
	return object.None
}

// A Lease keeps values in memory until End.
type Lease struct {
	disk  *setDisk
	parts []*leasePart
	pass  *gatePass // nil unless it has passed a gate
	// values is how many are on disk, with valueBytes in all. bytes is its part of setDisk.leasedBytes.
	values                          int
	valueBytes, largestBytes, bytes int64
	// residentBytes is the size of the values that were in memory already.
	residentBytes int64
	// absentBytes is the part of valueBytes that completes paged values in memory.
	absentBytes int64
}

// A leasePart is that of one shard, and the job that ends it.
type leasePart struct {
	Node
	shard *Shard
	needs []Need
	reads []*read
	// valueBytes is the size of all the values that are read, and largestBytes that of the largest.
	valueBytes, largestBytes   int64
	residentBytes, absentBytes int64
	// guests go back to disk in the end.
	guests []Need
	// mayBePaged says that leaves may have to be fetched for a need.
	mayBePaged bool
}

// ErrTooMuch says that the values do not fit into memory together.
var ErrTooMuch = errors.New("the values that are needed do not fit into memory")

// Fetch returns when the values are in memory, but for those that cannot be read: the command finds that out. With
// mustFit, values that are tooMuch are ErrTooMuch. The keys stay as they are until End. The caller holds no turn.
func (set *Set) Fetch(needs Needs, mustFit bool) (*Lease, error) {
	return set.fetch(needs, mustFit, false)
}

// FetchTogether is Fetch with mustFit, for commands that could also run one by one. It is also ErrTooMuch if the lease would
// pin so many values that are in memory already that no others could be demoted. The caller holds no turn.
func (set *Set) FetchTogether(needs Needs) (*Lease, error) { return set.fetch(needs, true, true) }

func (set *Set) fetch(needs Needs, mustFit, divisible bool) (*Lease, error) {
	for { // each time with fewer needs that have a Portion
		l, err := set.fetchValues(needs, mustFit, divisible)
		if l == nil {
			return nil, err
		}
		switch outcome := l.fetchLeaves(set.limit.Load().Bytes); {
		case outcome == leavesWidened:
			l.End()
		case outcome == leavesTooLarge && divisible:
			l.End()
			return nil, ErrTooMuch
		default:
			return l, nil
		}
	}
}

// fetchValues is fetch without the leaves of Portions.
func (set *Set) fetchValues(needs Needs, mustFit, divisible bool) (*Lease, error) {
	l, limit := set.beginLease(needs), set.limit.Load().Bytes
	if mustFit && l.tooMuch(limit) && (divisible || !l.completesValuesInUse(limit)) || divisible && limit > 0 && l.residentBytes > accounts.LeasedValues.Of(limit) {
		l.End()
		return nil, ErrTooMuch
	}
	if l.values > 0 && limit > 0 {
		pass, granted := l.requestPass(limit)
		if !granted {
			// Who waits pins nothing, or the queue would keep in memory all that those before have loaded.
			if l.End(); !pass.await(time.Tick(leasePatience)) {
				return nil, nil
			}
			l = set.beginLease(needs)
		}
		l.pass = pass
		defer pass.finishReading()
	}
	if l.values > 0 {
		set.loadLease(l, limit, mustFit)
	}
	return l, nil
}

// EndFetches has Fetch load nothing that it would have to wait for, from now on. Safe for concurrent use.
func (set *Set) EndFetches() {
	if d := set.disk.Load(); d != nil {
		d.gate.close()
		d.bulkyGate.close()
	}
}

// beginLease pins the keys, and finds what is to be read.
func (set *Set) beginLease(needs Needs) *Lease {
	l := &Lease{disk: set.disk.Load()}
	for i, some := range needs {
		if len(some) > 0 {
			p := &leasePart{shard: set.Shards[i], needs: some}
			p.shard.visit(p.begin)
			l.parts, l.values = append(l.parts, p), l.values+len(p.reads)
			l.valueBytes, l.largestBytes = l.valueBytes+p.valueBytes, max(l.largestBytes, p.largestBytes)
			l.residentBytes, l.absentBytes = l.residentBytes+p.residentBytes, l.absentBytes+p.absentBytes
		}
	}
	return l
}

// tooMuch says that the values are more than half of the limit together. One value is loaded whatever its size, and
// so is a little beside it: otherwise nothing could be moved out of a queue that is full.
func (l *Lease) tooMuch(limit int64) bool {
	return l.valueBytes > accounts.CommandValues.Of(limit) && isBulky(l.valueBytes-l.largestBytes, limit)
}

// completesValuesInUse says that the values are only tooMuch with the leaves of those that are paged, and that the limit has room
// for all. Values that commands have used count as in memory, whether they are whole or not.
func (l *Lease) completesValuesInUse(limit int64) bool {
	return l.valueBytes-l.absentBytes <= accounts.CommandValues.Of(limit) && l.residentBytes+l.valueBytes <= limit
}

func (l *Lease) requestPass(limit int64) (pass *gatePass, granted bool) {
	if isBulky(l.largestBytes, limit) {
		return l.disk.bulkyGate.request(l.valueBytes, 0)
	}
	return l.disk.gate.request(l.valueBytes, accounts.LeasedValues.Of(limit))
}

// loadLease makes room for the values of a lease, reads them, and gives them to their keys. mayWait is that of
// makeRoomToLoad.
func (set *Set) loadLease(l *Lease, limit int64, mayWait bool) {
	l.bytes = l.valueBytes
	l.disk.leasedBytes.Add(l.bytes)
	set.LongAhead() // a read may keep its processor for a while
	if isBulky(l.largestBytes, limit) {
		l.disk.endUse(l.disk.inUseShard.Load())
	}
	ahead := limit > 0 && l.bytes > limit/graceParts // for less, each part makes room as a write does
	if ahead {
		set.incomingBytes.Add(l.bytes)
		set.makeRoomToLoad(l.bytes, mayWait)
	}
	l.readAll()
	for _, p := range l.parts {
		if len(p.reads) > 0 {
			p.shard.visit(func() {
				if p.load(); ahead {
					set.incomingBytes.Add(-p.valueBytes)
					p.shard.publishFootprint()
				}
			})
		}
	}
}

// Lease is Fetch for what cannot be refused. It is nil if all values are InMemory.
func (set *Set) Lease(needs Needs) *Lease {
	if set.disk.Load() == nil || set.InMemory(needs) {
		return nil
	}
	l, _ := set.Fetch(needs.Clone(), false)
	return l
}

// visit is Do, without a job if the turn is free.
func (s *Shard) visit(f func()) {
	if !s.set.inline || !s.Enter() {
		s.Do(f)
		return
	}
	f()
	s.Exit()
}

// begin is beginLease for one shard.
func (p *leasePart) begin() {
	d, set := p.shard.disk, p.shard.set
	shortBytesMax := set.disk.Load().requestedBytesMax
	p.pin()
	mine, resident := map[*read]bool{}, map[uint64]bool{}
	join := func(e keyspace.Entry, paged object.Type) {
		at := tagOf(e).address()
		r := d.reads[at.Number]
		if r == nil || r.paged != object.None && paged == object.None {
			r = &read{Address: at, short: !at.Parted && e.ValueBytes() < shortBytesMax, bytes: wholeBytes(e), paged: paged}
			d.reads[at.Number] = r
		}
		if !mine[r] {
			bytes := bytesToLoad(e, r.paged != object.None)
			mine[r], p.reads = true, append(p.reads, r)
			p.valueBytes, p.largestBytes = p.valueBytes+bytes, max(p.largestBytes, bytes)
			if !e.IsStub() {
				p.absentBytes += bytes
			}
		}
	}
	var pagedStubs []keyspace.Entry // these come last, since another need may be for the whole value
	p.shard.eachNeeded(p.needs, func(need int, e keyspace.Entry) {
		n := &p.needs[need]
		p.mayBePaged = p.mayBePaged || n.portion != nil && n.portion.Select != nil && tagOf(e)&tagParted != 0
		switch {
		case !e.IsStub():
			if bytes := int64(e.ValueBytes()); bytes >= pinnedBytesMin && !resident[n.Hash] {
				resident[n.Hash], p.residentBytes = true, p.residentBytes+bytes
				d.setPinnedBytes(n.Hash, bytes)
			}
			if pagingOf(e) != nil && !set.suffices(n.portion, e) {
				join(e, object.None)
			}
		case set.loadsPaged(e, n.portion):
			pagedStubs = append(pagedStubs, e)
		default:
			join(e, object.None)
		}
	})
	for _, e := range pagedStubs {
		join(e, e.Type())
	}
}

func (l *Lease) readAll() {
	var waiting sync.WaitGroup
	start := func(reads []*read) {
		waiting.Add(1)
		l.disk.reads <- readJob{reads, &waiting}
	}
	var short []*read
	for _, p := range l.parts {
		for i, r := range p.reads {
			if r.short {
				short = append(short, r)
			} else {
				start(p.reads[i : i+1])
			}
		}
	}
	for some := range slices.Chunk(short, requestedMax) {
		start(some)
	}
	waiting.Wait()
}

// load gives the stubs and paged values what was read. A read counts only while its key has that number, and none can get old
// otherwise: the key has been pinned since before it began, so neither the value nor a leaf of it has left memory.
func (p *leasePart) load() {
	s := p.shard
	s.call.MakeRoom()
	values := make(map[uint64]Segments, len(p.reads))
	for _, r := range p.reads {
		if r.err == nil {
			values[r.Number] = r.value
		}
	}
	s.eachNeeded(p.needs, func(need int, e keyspace.Entry) {
		if value, was := values[tagOf(e).address().Number]; was {
			p.loadValue(p.needs[need], e, value)
		}
	})
	for _, r := range p.reads {
		r.value.release()
	}
	p.forgetReads()
}

// loadValue does nothing if another lease or a command has been quicker. The nodes of a paged value are always admitted: they
// are small, and cost many reads.
func (p *leasePart) loadValue(n Need, e keyspace.Entry, value Segments) {
	s := p.shard
	var err error
	if e.IsStub() {
		e, err = s.load(n.Database, n.Hash, e, value)
	} else if g := pagingOf(e); g != nil && !value.paged && !s.set.mayOutgrow(e) {
		err = CatchReadFailure(func() error { s.complete(n.Database, n.Hash, e, g, value); return nil })
	} else {
		return
	}
	if err == nil && !value.paged && !s.admit(e) {
		p.guests = append(p.guests, n)
	}
}

// pin keeps the values of the part's keys from being demoted, until RunOn.
func (p *leasePart) pin() {
	for _, n := range p.needs {
		p.shard.disk.pinned[n.Hash]++
	}
}

// pinnedBytesMin is the size from which a pinned value is counted.
const pinnedBytesMin = 1 << 10

// setPinnedBytes counts a value that a lease has found in memory, or with 0 no longer.
func (d *shardDisk) setPinnedBytes(hash uint64, bytes int64) {
	if change := bytes - d.pinnedBytes[hash]; change != 0 {
		d.publicPinned.Add(change)
	}
	if bytes == 0 {
		delete(d.pinnedBytes, hash)
	} else {
		d.pinnedBytes[hash] = bytes
	}
}

func (p *leasePart) forgetReads() {
	for _, r := range p.reads {
		if reads := p.shard.disk.reads; reads[r.Number] == r {
			delete(reads, r.Number)
		}
	}
	p.reads = nil
}

// End lets the values go. It does not wait, and does nothing for nil. The caller holds no turn.
func (l *Lease) End() {
	if l == nil {
		return
	}
	for _, p := range l.parts {
		p.shard.Post(&p.Node, p)
	}
	if l.disk.leasedBytes.Add(-l.bytes); l.pass != nil {
		l.pass.release()
	}
}

// RunOn implements Job.
func (p *leasePart) RunOn(s *Shard) {
	d := s.disk
	if p.forgetReads(); max(p.largestBytes, p.residentBytes) > wholeBytesMax {
		s.lookAgain() // first, so that Exhausted sees either the pinned values or something to demote
	}
	for _, n := range p.needs {
		if d.pinned[n.Hash]--; d.pinned[n.Hash] == 0 {
			delete(d.pinned, n.Hash)
			d.setPinnedBytes(n.Hash, 0)
		}
	}
	if len(p.needs) > reusedItemsMax { // a map never shrinks
		d.pinned, d.pinnedBytes, d.reads = maps.Collect(maps.All(d.pinned)), maps.Collect(maps.All(d.pinnedBytes)), maps.Collect(maps.All(d.reads))
	}
	for _, n := range p.guests {
		if db := s.database(n.Database); db != nil {
			if e := db.Find(n.Hash, n.Key); e.Exists() && s.isStored(n.Database, e) && e.StubSaves() {
				s.demote(n.Database, n.Hash, e)
			}
		}
	}
	d.barrenAt = 0
}

// load gives a stub its value. For all who hear of changes there is none.
func (s *Shard) load(database int, hash uint64, stub keyspace.Entry, value Segments) (keyspace.Entry, error) {
	db, at := stub.DB(), tagOf(stub).address()
	if s.undoes() {
		s.takeIfDue(stub)
		s.keepKey(db, hash, stub.Key(), stub)
	}
	s.takeForCut(stub)
	before, storedBytes := db.Bytes(), int64(stub.ValueBytes())
	e, p, err := fill(hash, stub, value, at.Parted)
	if err != nil {
		return e, err
	}
	if p != nil {
		if p.storedBytes = int64(e.ValueBytes()); value.paged {
			p.storedBytes = max(p.storedBytes, storedBytes)
		}
		if diskOf(db).setParts(at.Number, p); p.marks != nil {
			if s.notePageable(e, at.Number, p); p.paging != nil {
				p.paging.small = object.IsQueue(e.Type()) && storedBytes&pagedFlag == 0 && !isWorthPaging(storedBytes, s.set.limit.Load().Bytes)
			}
		}
	}
	if !e.IsString() {
		v := db.Value(hash, e)
		s.armMembers(&v)
	}
	d := s.disk
	d.moved, d.barrenAt = d.moved+db.Bytes()-before, 0
	d.loadedBytes += min(int64(e.ValueBytes()), s.set.loadedStep(s.set.limit.Load().Bytes))
	d.counts.loaded.Add(1)
	s.touch(database)
	return e, nil
}

// A readFailure is the panic of one who needs a value under the turn, and cannot get it. It ends a command that has
// changed nothing, and otherwise the process, whose log has all that was acknowledged.
type readFailure struct {
	key []byte
	err error
}

func (f readFailure) Error() string {
	return fmt.Sprintf("the value of %.64q cannot be read from the storage backend: %v", f.key, f.err)
}

// readNow is readValue while the shard waits.
func (s *Shard) readNow(stub keyspace.Entry, paged object.Type) Segments {
	s.disk.counts.readUnderTurn.Add(1)
	value, err := s.set.disk.Load().readValue(tagOf(stub).address(), wholeBytes(stub), paged)
	if err != nil {
		panic(readFailure{stub.Key(), err})
	}
	return value
}

func (s *Shard) loadNow(database int, hash uint64, stub keyspace.Entry, paged object.Type) keyspace.Entry {
	value := s.readNow(stub, paged)
	defer value.release()
	e, err := s.load(database, hash, stub, value)
	if err != nil {
		panic(readFailure{stub.Key(), err})
	}
	return e
}

// runReading runs a handler that may meet a readFailure or a refusedRead.
func (c *Call) runReading(h Handler) (err error) {
	returned := false
	c.readErr = ""
	defer func() {
		if c.pagedReads.leaves > 0 {
			c.endPagedReads()
		}
		if returned || c.changes > 0 {
			return
		}
		switch thrown := recover().(type) {
		case nil: // the goroutine ends
			return
		case readFailure:
			c.readErr = resp.Error("IOERR " + thrown.Error())
			c.failedRead = readFailure{slices.Clone(thrown.key), thrown.err}
		case refusedRead:
			c.readErr = thrown.reply
		default:
			panic(thrown)
		}
		err = c.readErr
	}()
	err = h(c)
	returned = true
	return err
}

// HoldsInMemory reports whether a key has a string in memory that equals value, which is no integer. It reads nothing from disk.
func (d DB) HoldsInMemory(key, value []byte) bool {
	e := d.Shallow().Peek(key)
	return e.Exists() && e.IsString() && !e.IsStub() && slices.Equal(e.Text(nil), value)
}

// EachValue is EachOf for one who needs the values, and leaves on disk those that are there. v is nil for a string.
func (d DB) EachValue(s *Shard, visit func(e keyspace.Entry, v *Collection)) {
	var bench Bench
	defer bench.Close()
	d.EachOf(s, func(e keyspace.Entry) {
		var err error
		if !OnDisk(e) {
			visit(e, d.OpenCollection(e.Key(), e))
		} else if stub := s.set.stubOf(e, s.set.disk.Load().written.Load(), math.MaxInt64, shelveInMemory); stub.Paged {
			s.disk.counts.readUnderTurn.Add(1)
			err = bench.ShowPaged(&stub, s.set.Backend(), visit)
		} else {
			value := s.readNow(e, object.None)
			defer value.release()
			err = bench.Show(&stub, value, visit)
		}
		if err != nil {
			panic(readFailure{e.Key(), err})
		}
	})
}

// TryEachValue is EachValue outside a handler. It ends at a value that cannot be read, and returns the IOERR reply.
func (d DB) TryEachValue(s *Shard, visit func(e keyspace.Entry, v *Collection)) error {
	return new(Call).runReading(func(*Call) error {
		d.EachValue(s, visit)
		return nil
	})
}
