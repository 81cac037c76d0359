package engine

import (
	"strings"

	"hyperkv/engine/internal/users"
	"hyperkv/resp"
	"hyperkv/shard"
)

// Flags says what a command is like. The first group are Redis' command flags
// and answer COMMAND INFO; the second is ours.
type Flags uint64

// Redis' command flags.
const (
	Write Flags = 1 << iota
	Read
	DenyOOM
	Admin
	PubSub
	NoScript
	Blocking
	Loading
	Stale
	SkipMonitor
	SkipSlowlog
	Asking
	Fast
	NoAuth
	MayReplicate
	NoAsyncLoading
	NoMulti
	AllowBusy
	MovableKeys
	Protected

	// Dangerous adds the category @dangerous to a command that is not Admin.
	Dangerous
	// Long keeps a command off event loops: it may take longer than a client of
	// another key should wait.
	Long
	// Immediate marks a session command that neither sees nor changes data, so
	// that it need not wait for the commands before it in a pipeline.
	Immediate
	// Follows marks a session command that has to come behind the commands before it in a
	// pipeline, but needs to know nothing of them.
	Follows
	// Transparent marks a command that runs at once inside MULTI.
	Transparent
	// Subscribing marks a command that a RESP2 client may send while it subscribes to something.
	Subscribing
	// Solitary marks a command that a node of a cluster refuses.
	Solitary
	// Shallow marks a command that needs no value of its keys, unless Deep says so: its handler uses shard.DB.Shallow.
	Shallow

	travels // it has a Passage

	// Compiles marks a command that compiles Lua source from its arguments: see CompilePause.
	Compiles

	checksArgs // it has a Check
)

// A Command is declared once, as a row of its family's table. What the
// surroundings need to know of it is read from the row: routing, transaction
// planning, COMMAND and COMMAND DOCS, ACL categories, the reference documentation.
type Command struct {
	// Name is in upper case; of a subcommand only its own word.
	Name string
	// Arity counts the name (of a subcommand also its container's): exact when
	// positive, a minimum when negative.
	Arity int
	Flags Flags
	// Categories are ACL categories beyond those that the flags imply, without
	// the @; the family's own is added by itself.
	// A category behind a dash does not grant the command.
	Categories string
	// Keys says which arguments are keys; a command without any belongs to the
	// session or, with Scope, to the whole keyspace.
	Keys []KeySpec
	// Find returns the positions of the keys when Keys cannot say it all.
	Find func(args [][]byte) ([]int, error)
	// Databases says which databases the command names, or that it uses all.
	Databases DatabaseSpec
	// Scope of a command without keys that works on data.
	Scope Scope
	// Slot, if set, returns the one slot that a command with ScopeAll is about. A cluster runs the command in that slot's group.
	Slot func(args [][]byte) (int, error)
	// Member is the position of the first member, field or the like that the command
	// looks for in the collection under its only key, and MemberStep how far apart
	// more of them are. 0 where there is none: it is a hint, by which the memory of
	// many is brought near at once.
	Member, MemberStep int
	// End is the same hint for a command that works at one end of a list.
	End shard.End
	// Portion, if set, says which part of a large collection on disk the command needs. Its handler opens the collection with the
	// same Portion. Without one, the whole value is loaded.
	Portion *shard.Portion
	// Deep, if set, says that a Shallow command needs values with these arguments.
	Deep func(args [][]byte) bool
	// ValueBytes, if set, returns about how large the value of the command's only key may become with these arguments.
	// It is for commands that can store far more than they bring; see disk_prefetch.go.
	ValueBytes func(args [][]byte) int64
	// Wide, if set, says that arguments lead to keys that they do not name, so that
	// the command needs all shards.
	Wide func(args [][]byte) bool

	// Run is the body of a command on keys. Session is the body of a command
	// that belongs to the session. Script is that of a script, which calls commands of its own.
	// Exactly one is set, none on a container.
	Run     shard.Handler
	Session func(c *Context) error
	Script  func(r *ScriptRun) error
	// OnlyReads says of a script that MayReplicate that with these arguments it does not.
	OnlyReads func(e *Engine, args [][]byte) bool
	// Merge lets a command that reads several keys, or is about all, run in parts, one per shard, and
	// says how the parts' replies become one. Without it such a command runs
	// once, with the turns of all its shards.
	Merge Merge
	// EachKey, if set, describes what Run does with each key. The command then holds one shard at a time: see
	// loop_validated.go. It is for a Read command whose arguments are all keys.
	EachKey *shard.KeyRead
	// Waits, if set, says whether a Blocking command with these arguments may have to
	// wait; one that may not runs like any other.
	Waits func(args [][]byte) bool
	// Quick, if set, reports whether a Long command has so little to do this time that it may run on an event loop. The call
	// holds the command's turns. Quick changes nothing.
	Quick func(c *shard.Call) bool
	// Passage, if set, says which value the command takes to another key, for a client that has
	// selected database db. A large collection is copied there before the command runs.
	Passage func(db int, args [][]byte) (p shard.Passage, ok bool)
	// Access, if set, says what happens to the keys when the arguments decide that, in the words of
	// KeySpec.Access.
	Access func(args [][]byte) string
	// Beyond, if set, is what a user hears who may not read every key, when the arguments lead to
	// keys that they do not name; "" when they do not.
	Beyond func(args [][]byte) resp.Error
	// Check, if set, refuses arguments before the command is split over shards.
	Check func(args [][]byte) error
	// Shares, if set, says that the command may change settings, users, libraries or search indexes that are a cluster's.
	Shares func(args [][]byte) bool
	// SharedPart, if set, returns the command without the arguments that concern only its node.
	SharedPart func(args [][]byte) [][]byte
	// Level, if set, returns the feature level that a cluster needs before the command runs with these arguments, because older
	// nodes would misread what the command stores: see cluster_level.go.
	Level func(e *Engine, args [][]byte) int
	// Redact, if set, returns the arguments as MONITOR and the slow log may show
	// them; it must not change args.
	Redact func(args [][]byte) [][]byte

	Subcommands []Command
	// Words says that in Redis the subcommands are no more than first arguments: rules of users
	// know only the command, and any word.
	Words bool

	// Summary is one sentence; Since names the Redis version (or the system)
	// that brought the command; Syntax describes the arguments after the name in
	// the notation of the reference documentation, see command_syntax.go.
	Summary    string
	Since      string
	Complexity string
	Syntax     string
	// Group is the documentation group; the family's by default.
	Group string
	// History and Tips answer COMMAND DOCS and COMMAND INFO.
	History []string // "7.0.0: Added the NX option."
	Tips    []string
	// Deprecated is the version that deprecated the command, Replacement what to use.
	Deprecated, Replacement string

	// Relayed, if set, does on a replica what the command does that its primary has sent on
	// though it has changed nothing.
	Relayed func(e *Engine, args [][]byte)
	// Applied, if set, is the body of the command in the replication stream or the AOF of a Redis, where the command
	// does something else than for a client. Applied runs with the turns of all shards.
	Applied shard.Handler

	// Start, if set, starts a command that manages its own reply, when all commands before it are answered. False means that
	// the command has done nothing, and is dispatched again.
	Start func(s *Session, c *Command, args [][]byte) bool

	// InCluster, if set, is offered the command on a node of a cluster, outside MULTI, and before admission to any group. It is
	// otherwise like Start, but false means that the command goes on as it would without InCluster.
	InCluster func(s *Session, c *Command, args [][]byte) bool

	// aborts marks EXEC: when it is refused, the transaction is over.
	aborts bool
	// watches marks WATCH.
	watches bool
	// countsCopies marks WAIT and WAITAOF.
	countsCopies bool

	// What NewTable derives.
	id        int
	fullName  string // lower case; "config|get" for a subcommand
	parent    *Command
	family    string
	module    string
	simpleKey int // position of the only key of a command with exactly one, else 0
	// plain and brief are what isPlain and isBrief report, and rules are the rules of the gate that apply.
	plain, brief bool
	rules        commandRules
	// grownKey is the position of the key whose value the command adds to, 0 if there is none.
	grownKey int
	// storesFromKeys is what the function of that name reports.
	storesFromKeys bool
	// overwrites says that the command is not Shallow, and has keys that it only overwrites. Its handler uses shard.DB.Shallow for those.
	overwrites bool
	// usesDatabase is what usesSelectedDatabase reports, and metered what isMetered reports.
	usesDatabase, metered bool
	// permission is what a user needs for that key.
	permission users.Access
	byName     map[string]*Command
	docs       []Argument
}

// Scope says which shards a command without keys works on.
type Scope uint8

const (
	// ScopeKeys: those of its keys; none without keys.
	ScopeKeys Scope = iota
	// ScopeAll: every shard.
	ScopeAll
	// ScopeCursor: the shard that a SCAN cursor in the first argument names, and those
	// behind it until the page is full; see loop_paging.go.
	ScopeCursor
)

// Merge says how the replies of a command's parts become one reply. Of a client's commands, only those over the whole
// keyspace run in parts. For a command that names keys, a Merge says that its effect can be divided by key.
type Merge uint8

const (
	MergeNone   Merge = iota
	MergeSum          // integers are added
	MergeOrder        // arrays, one element per key, are put in the order of the keys
	MergeFirst        // all parts answer the same
	MergeConcat       // arrays are joined
)

// A KeySpec says where keys stand among the arguments, in the terms of Redis'
// key specifications.
type KeySpec struct {
	// Access is Redis' words for what happens to the keys: "RO access",
	// "RW update", "OW insert", "RM delete", ...
	Access string
	// First is the position of the first key. With Keyword the search begins
	// behind that word, looked for from position From on (from the end when negative).
	First   int
	Keyword string
	From    int
	// Last is the position of the last key relative to First, or from the end
	// when negative; Step is the distance between keys. With Limit only the first
	// 1/Limit of the arguments up to Last are keys.
	Last, Step, Limit int
	// KeyNum, with Counted, is the position relative to First of the argument
	// that counts the keys; FirstKey is where they start, relative to First.
	Counted          bool
	KeyNum, FirstKey int
	// Unknown says that nobody can tell from the arguments' places; Notes why.
	Unknown bool
	Notes   string
}

// OneKey is the specification of a command with a single key behind its name.
func OneKey(access string) []KeySpec { return []KeySpec{{Access: access, First: 1, Step: 1}} }

// KeyAt is the specification of a single key at the given position.
func KeyAt(position int, access string) []KeySpec {
	return []KeySpec{{Access: access, First: position, Step: 1}}
}

// KeyRange is the specification of keys from first to last (from the end when
// negative), step arguments apart.
func KeyRange(first, last, step int, access string) []KeySpec {
	if last >= 0 {
		last -= first
	}
	return []KeySpec{{Access: access, First: first, Last: last, Step: step}}
}

// CountedKeys is the specification of "numkeys key [key ...]" with the count at
// the given position.
func CountedKeys(position int, access string) []KeySpec {
	return []KeySpec{{Access: access, First: position, Counted: true, KeyNum: 0, FirstKey: 1, Step: 1}}
}

// isOverwritten reports whether the command replaces the values of the keys without reading them.
func (k KeySpec) isOverwritten() bool { return strings.HasPrefix(k.Access, "OW") }

// positions appends where the keys of args are. It tolerates any arguments.
func (k *KeySpec) positions(args [][]byte, to []int) []int {
	if k.Unknown {
		return to
	}
	first := k.First
	if k.Keyword != "" {
		first = k.findKeyword(args)
		if first == 0 {
			return to
		}
	}
	if k.Counted {
		at := first + k.KeyNum
		if at >= len(args) {
			return to
		}
		n, ok := parseCount(args[at])
		from := first + k.FirstKey
		step := max(k.Step, 1)
		if !ok || n <= 0 || from+(n-1)*step >= len(args) {
			return to
		}
		for i := range n {
			to = append(to, from+i*step)
		}
		return to
	}
	last := first + k.Last
	if k.Last < 0 {
		last = len(args) + k.Last
	}
	if k.Limit > 1 {
		last = first + (last-first+1)/k.Limit - 1
	}
	for at := first; at <= last && at < len(args); at += max(k.Step, 1) {
		to = append(to, at)
	}
	return to
}

// findKeyword returns the position behind the keyword, 0 if it is not there.
func (k *KeySpec) findKeyword(args [][]byte) int {
	if k.From >= 0 {
		for i := k.From; i < len(args)-1; i++ {
			if strings.EqualFold(string(args[i]), k.Keyword) {
				return i + 1
			}
		}
		return 0
	}
	for i := len(args) + k.From; i > 0; i-- {
		if i < len(args)-1 && strings.EqualFold(string(args[i]), k.Keyword) {
			return i + 1
		}
	}
	return 0
}

func parseCount(b []byte) (n int, ok bool) {
	if len(b) == 0 || len(b) > 9 {
		return 0, false
	}
	for _, c := range b {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int(c-'0')
	}
	return n, true
}

// KeyPositions returns where the keys of a command stand in args, the name first.
func (c *Command) KeyPositions(args [][]byte) ([]int, error) { return c.appendKeyPositions(nil, args) }

// appendKeyPositions is KeyPositions that appends to a slice.
func (c *Command) appendKeyPositions(to []int, args [][]byte) ([]int, error) {
	if c.Find != nil {
		found, err := c.Find(args)
		return append(to, found...), err
	}
	for i := range c.Keys {
		to = c.Keys[i].positions(args, to)
	}
	return to, nil
}

// A Family is a table of commands that belong together.
type Family struct {
	// Name is the family's ACL category and, unless Group says otherwise, its
	// documentation group.
	Name     string
	Group    string
	Commands []Command
	// Module, if set, is the name of the module in which Redis has these commands.
	Module string
	// Portion is that of the commands that have none of their own.
	Portion *shard.Portion
	// Attach, if set, makes what the family keeps for one server; its commands
	// find it with Engine.State.
	Attach func(e *Engine) any
}

// Ruled is the command that rules of users name.
func (c *Command) Ruled() *Command {
	if c.parent != nil && c.parent.Words {
		return c.parent
	}
	return c
}

// FullName is the name in lower case, "config|get" for a subcommand.
func (c *Command) FullName() string { return c.fullName }

// ID identifies the command in statistics.
func (c *Command) ID() int { return c.id }

// Parent is the container of a subcommand, nil for a command.
func (c *Command) Parent() *Command { return c.parent }

// Family is the name of the family that declares the command.
func (c *Command) Family() string { return c.family }

// Module is the Module of that family.
func (c *Command) Module() string { return c.module }

// Arguments describes the arguments, as read from Syntax.
func (c *Command) Arguments() []Argument { return c.docs }

// Is says whether all the given flags are set.
func (c *Command) Is(f Flags) bool { return c.Flags&f == f }
