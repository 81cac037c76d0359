package shard

import (
	"slices"
	"strconv"

	"hyperkv/internal/clock"
	"hyperkv/internal/invariant"
	"hyperkv/resp"
)

// A Client is what a shard needs to know of who asks. Owned by whoever runs a
// command for it; a session has at most one command under way per shard.
type Client struct {
	ID int64
	// Primary says that it is the server whose dataset this one copies: for its commands
	// nothing has expired until it says so.
	Primary bool
	// Tracks says that what it reads is noted: see Hooks.Read.
	Tracks bool
	// Loads says that it brings what was there before: there are no keyspace events of it.
	Loads bool
	// Exact says that it brings a log or a snapshot of HyperKV's own, which must give the very state that it was
	// made of: nothing is put right, and no setting has a say in a value.
	Exact bool
	// Forwards says that it brings the commands of another node's clients: see Hooks.Scattered.
	Forwards bool
	// NoTouch leaves the access time of keys alone (CLIENT NO-TOUCH).
	NoTouch bool
	// ImportSource marks a tool that replays another server's writes. While Set.Importing is set, nothing has expired for the tool.
	ImportSource bool
	// PinnedAt, unless it is 0, is the monotonic time since which a job relies on the contents of its database: see CheckPin.
	PinnedAt int64
	// Watch is the current set of watched keys, nil when there is none.
	Watch *WatchSet
	// Session is the client's state in the engine, for commands that belong to it.
	Session any
}

// A Handler is the body of a command that works on keys. An error it returns
// becomes the reply; what it had written to the reply is dropped.
type Handler func(c *Call) error

// A Call is one command on its way through a shard, and all that its handler
// sees. Time and randomness come only from here, so that a replica which is
// handed the same Call does the same. It is reused for the next command: nothing
// of it may be kept.
type Call struct {
	// Args is the command as it was sent, the name first. The bytes are
	// borrowed until the handler returns.
	Args [][]byte
	// Reply takes the answer.
	Reply *resp.Writer
	// DB is the client's selected database, over all shards the call may touch.
	DB DB
	// Now is the time in milliseconds since the epoch, frozen for the turn: what has
	// a deadline up to it has expired. For a Client that is the Primary it lies before
	// all deadlines.
	Now int64
	// Clock is the time for what is noted or reckoned from now on.
	Clock int64
	// Client is who asks; nil for the server itself.
	Client *Client
	// Command identifies the command in the statistics.
	Command int
	// Keys are positions of keys in Args and Hashes their Hash, in the order in
	// which the handler will most likely ask for them; or FirstKey and FirstHash
	// say the same of a single key. None of it is needed, it only saves hashing.
	Keys      []int
	Hashes    []uint64
	FirstKey  int
	FirstHash uint64
	nextKey   int            // where in Keys the handler is
	keyShards [fewKeys]int32 // 1 + the index of the shard of each of Keys; 0 until the handler has asked
	// Near is how many of Keys were brought near before the handler began.
	Near int
	// Part says that this is what one shard does of a command; whoever has split
	// the command counts it, and reports it when it was slow.
	Part bool
	// InScript says that a script has called the command.
	InScript bool
	// Counter, if set, counts the commands that run in place of their shard's: one that its owner keeps near.
	Counter *CommandCounter
	// Page is set for a command that goes from shard to shard, when this is the call of one
	// of them; nil when all that it needs are here.
	Page *Page

	// only is the shard of a call that needs one; nil when shards has several.
	only   *Shard
	shards []*Shard
	set    *Set

	words []byte // backs Int and Word

	collections    [collectionsMax]Collection
	nextCollection int

	// wait takes what a command that blocks waits for, nil where it may not;
	// blocked says that it does.
	wait    *Wait
	blocked bool

	used uint64 // the hash of the key that the command has used last

	reserved   int // of Reserve, until the command is over
	pagedReads pagedReads
	readErr    resp.Error  // see ReadErr
	failedRead readFailure // see FailedRead

	changes int // how many mutations this command made so far
	counted int // how many of them the statistics need not count any more
	effects effectBuffer
	undo    undoing
	paths   paths   // of the burst that is about to run
	events  []event // of the unit
	// eventsLeft is how many there were when there were too many, and some could be told.
	eventsLeft int
}

// Bind gives the call the shards whose turns the caller holds. It stays bound
// until the next Bind; Begin is called per command. The call of a single shard
// comes from Shard.Call.
func (c *Call) Bind(set *Set, shards ...*Shard) {
	c.set, c.shards, c.only = set, shards, nil
	if len(shards) == 1 {
		c.only = shards[0]
	}
}

// BindTo is Bind for one shard.
func (c *Call) BindTo(s *Shard) *Call {
	c.Bind(s.set, s.set.Shards[s.Index:s.Index+1]...)
	return c
}

// Call returns the shard's own Call, bound to it. Owned by the turn.
func (s *Shard) Call() *Call { return &s.call }

// BeginClient prepares the call for commands of one client, whose replies go to
// reply. Time stands still for them.
func (c *Call) BeginClient(client *Client, reply *resp.Writer) {
	c.BeginClientAt(client, reply, c.set.Now())
}

// BeginClientAt is BeginClient at a Set.Now that was read after the commands had come.
func (c *Call) BeginClientAt(client *Client, reply *resp.Writer, now int64) {
	c.Reply, c.Client = reply, client
	c.Clock, c.Now = now, now
	if client != nil && (client.Primary || client.ImportSource && c.set.Importing.Load()) {
		c.Now = beforeDeadlines
	}
}

// beforeDeadlines is a time at which nothing has expired.
const beforeDeadlines = 1

// Exact reports whether the calling client is exact; see Client.Exact.
func (c *Call) Exact() bool { return c.Client != nil && c.Client.Exact }

// EndClient forgets the client and where its replies went.
func (c *Call) EndClient() { c.Reply, c.Client = nil, nil }

// Begin prepares the call for a command in the given database.
func (c *Call) Begin(database int, args [][]byte) {
	c.Args = args
	c.DB = DB{call: c, Number: database}
	c.changes, c.counted, c.used = 0, 0, 0
	c.FirstKey, c.Part, c.Page = 0, false, nil
	c.wait, c.blocked = nil, false
	c.Keys, c.nextKey, c.Near, c.keyShards = nil, 0, 0, [fewKeys]int32{}
	c.words = c.words[:0]
}

// Int is n in decimal, for an argument of Effect. It is borrowed until the next
// command.
func (c *Call) Int(n int64) []byte {
	at := len(c.words)
	c.words = strconv.AppendInt(c.words, n, 10)
	return c.words[at:len(c.words):len(c.words)]
}

// Word is what write appends, for an argument of Effect. It is borrowed until the
// next command.
func (c *Call) Word(write func(dst []byte) []byte) []byte {
	at := len(c.words)
	c.words = write(c.words)
	return c.words[at:len(c.words):len(c.words)]
}

// Key is the first key.
func (c *Call) Key() []byte { return c.Args[1] }

// Shards are the shards whose turns this call holds, for commands over the
// whole keyspace.
func (c *Call) Shards() []*Shard { return c.shards }

// Set is the set of all shards; of its data only Shards() may be touched.
func (c *Call) Set() *Set { return c.set }

// Random is a number that a replay of the call will see again.
func (c *Call) Random() uint64 {
	if c.only != nil {
		return c.only.nextRandom()
	}
	return c.shards[0].nextRandom()
}

// DBAt is another database over the same shards.
func (c *Call) DBAt(number int) DB { return DB{call: c, Number: number} }

// Databases is how many databases there are.
func (c *Call) Databases() int { return len(c.shards[0].databases) }

// Changed says whether the command has changed anything so far.
func (c *Call) Changed() bool { return c.changes > 0 }

// Rejected is the error of a handler that has not let its command run. It counts as one that was
// refused before it came to a shard.
type Rejected struct{ Reply resp.Error }

func (r Rejected) Error() string { return string(r.Reply) }

// Execute runs a handler and settles what surrounds every command: the error
// reply, the effect record, the statistics and the slow log. The stamp of its end
// is returned, to be the start of the next command of a burst.
func (c *Call) Execute(h Handler, start clock.Stamp) (end clock.Stamp) {
	mark := len(c.Reply.Buf)
	var err error
	if c.set.disk.Load() == nil {
		err = h(c)
	} else {
		err = c.runReading(h)
	}
	if c.reserved > 0 {
		c.unreserve()
	}
	counting := c.only
	if counting == nil {
		counting = c.shards[0]
	}
	if err == errBlocked {
		invariant.Assert(c.changes == 0 || c.effects.named, "a command waits after it had changed something")
		c.Reply.Buf = c.Reply.Buf[:mark]
		c.blocked = true
		if c.effects.named {
			c.countRest()
			c.settleEffects()
		} else if c.set.Scribed() {
			c.settleLedgers()
		}
		c.tellEvents()
		c.tellObservers()
		return clock.TakeStamp()
	}
	var rejected bool
	if err != nil {
		invariant.Assert(c.changes == 0, "a command failed after it had changed something")
		if r, is := err.(Rejected); is {
			rejected, err = true, r.Reply
		}
		c.Reply.Buf = c.Reply.Buf[:mark]
		c.Reply.Error(err)
		if !c.Part {
			counting.stats.failed(c.Command, err, rejected)
		}
		c.dropEffects()
	}
	if err == nil && (c.changes > 0 || c.effects.named) {
		c.countRest()
		c.settleEffects()
	} else if c.set.Scribed() {
		c.settleLedgers()
	}
	if c.Client != nil && c.Client.Tracks {
		c.set.hooks.Read(c)
	}
	end = clock.TakeStamp()
	took, replyBytes := end.Since(start), len(c.Reply.Buf)-mark
	if len(c.events) > 0 {
		c.tellEvents()
	}
	if c.effects.units == 0 && c.tellObservers() {
		c.serveReady()
	}
	if c.Part || rejected {
		return end
	}
	if from := c.Client; from != nil && (from.Primary || from.Forwards) {
		counting.countIndirect(c, took)
	} else {
		counting.stats.ran(c.Counter, c.Command, took)
	}
	if slow := c.set.SlowNanos.Load(); slow >= 0 && took >= slow && c.set.hooks.Slow != nil {
		c.set.hooks.Slow(c, took)
	}
	if c.set.Measures(c.Args, replyBytes) {
		c.set.hooks.Measured(c, took, replyBytes)
	}
	return end
}

// argFramingBytesMax bounds what RESP adds to an argument, and to the array of arguments.
const argFramingBytesMax = 16

// Measures reports whether the request and the reply of a command may together reach MeasuredBytes. Safe for
// concurrent use.
func (set *Set) Measures(args [][]byte, replyBytes int) bool {
	bytes := replyBytes + (len(args)+1)*argFramingBytesMax
	for i := range args {
		bytes += len(args[i])
	}
	return int64(bytes) >= set.MeasuredBytes.Load()
}

// shardOf is the shard that has a key. It has to be one of the call's: a change on another one
// would be lost, and race with whoever has that one's turn.
func (c *Call) shardOf(key []byte, hash uint64) *Shard {
	i := c.nextKey
	if i >= min(len(c.Keys), fewKeys) || !same(c.Args[c.Keys[i]], key) {
		return c.findShard(key, hash)
	}
	if c.keyShards[i] == 0 {
		c.keyShards[i] = int32(c.findShard(key, hash).Index + 1)
	}
	return c.set.Shards[c.keyShards[i]-1]
}

// fewKeys is of how many of its first Keys a call remembers the shards.
const fewKeys = 4

func (c *Call) findShard(key []byte, hash uint64) *Shard {
	if c.only != nil {
		// The command was sent here because of its first key.
		known := c.FirstKey > 0 && same(c.Args[c.FirstKey], key)
		invariant.Assert(known || c.repeats() || c.set.Of(key, hash) == c.only, "a command touched a key of another shard")
		if invariant.Enabled {
			invariant.Assert(c.repeats() || c.set.Of(key, hash) == c.only, "a command was sent to another shard than its key's")
			invariant.Assert(c.only.turn.Load() != turnFree, "a shard was touched without its turn")
		}
		return c.only
	}
	s := c.set.Of(key, hash)
	invariant.Assert(len(c.shards) == len(c.set.Shards) || slices.Contains(c.shards, s),
		"a command touched a shard whose turn it does not hold")
	return s
}

// hashOf returns Hash(key), from the call when the router has computed it.
func (c *Call) hashOf(key []byte) uint64 {
	if c.FirstKey > 0 && same(c.Args[c.FirstKey], key) {
		return c.FirstHash
	}
	// A handler goes through its keys in order and asks for each several times.
	for i := c.nextKey; i < len(c.Keys) && i <= c.nextKey+1; i++ {
		if same(c.Args[c.Keys[i]], key) {
			if i >= c.Near {
				c.bringNear(i)
			}
			c.nextKey = i
			return c.Hashes[i]
		}
	}
	for i := range min(c.nextKey, fewKeys) { // or it goes to and fro between a source and a destination
		if same(c.Args[c.Keys[i]], key) {
			c.nextKey = i
			return c.Hashes[i]
		}
	}
	return Hash(key)
}

// same says whether a and b are the same bytes in memory.
func same(a, b []byte) bool {
	return len(a) == len(b) && len(a) > 0 && &a[0] == &b[0]
}
