package scripting

import (
	"errors"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/glob"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
	"hyperkv/shard"
)

// What changes the libraries runs with all shards, as a command on keys does: so it has its place
// among these in the log, in snapshots and on replicas.

func shelfOf(c *shard.Call) *shelf { return &c.Set().Libraries.(*keeper).shelf }

// hurried says whether the source of a library has to be quick. It was, where the log and the
// primary have it from.
func hurried(c *shard.Call) bool { return c.Client == nil || !c.Client.Primary }

// boundsOf returns the bounds on the libraries that a command loads, nil unless it is hurried.
func boundsOf(c *shard.Call) *compileBounds {
	if !hurried(c) {
		return nil
	}
	bounds := shelfOf(c).keeper.bounds(engine.CompilePause(c.Client))
	return &bounds
}

var (
	wordFunction = []byte("FUNCTION")
	wordLoad     = []byte("LOAD")
	wordDelete   = []byte("DELETE")
	wordRestore  = []byte("RESTORE")
	wordReplace  = []byte("REPLACE")
)

// FUNCTION LOAD [REPLACE] source
func functionLoad(c *shard.Call) error {
	last := len(c.Args) - 1
	replace := false
	for _, arg := range c.Args[2:last] {
		if !resp.WordIs(arg, "REPLACE") {
			return resp.Error("ERR Unknown option given: " + string(arg))
		}
		replace = true
	}
	if t := tenantChangeOf(c, "function|load"); t != nil {
		name, err := t.load([]string{string(c.Args[last])}, false, replace)
		if err != nil {
			return err
		}
		return c.Reply.BulkString(name)
	}
	name, err := shelfOf(c).add(string(c.Args[last]), replace, boundsOf(c))
	if err != nil {
		return err
	}
	c.Effect(wordFunction, wordLoad, wordReplace, c.Args[last])
	c.CountChanges(1)
	return c.Reply.BulkString(name)
}

// FUNCTION DELETE library
func functionDelete(c *shard.Call) error {
	if t := tenantChangeOf(c, "function|delete"); t != nil {
		if err := t.delete(string(c.Args[2])); err != nil {
			return err
		}
		return c.Reply.OK()
	}
	if !shelfOf(c).remove(string(c.Args[2])) {
		if !hurried(c) || shelfOf(c).takesRepeats() {
			return c.Reply.OK()
		}
		return errNoLibrary
	}
	c.Effect(c.Args...)
	c.CountChanges(1)
	return c.Reply.OK()
}

// FUNCTION FLUSH [ASYNC | SYNC]
func functionFlush(c *shard.Call) error {
	if len(c.Args) > 3 {
		return resp.SubcommandSyntax("function", c.Args[1])
	}
	if !isFlush(c.Args) {
		return resp.Error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
	}
	if t := tenantChangeOf(c, "function|flush"); t != nil {
		if _, err := t.load(nil, true, false); err != nil {
			return err
		}
		return c.Reply.OK()
	}
	shelfOf(c).clear()
	c.Effect(c.Args...)
	c.CountChanges(1)
	return c.Reply.OK()
}

// FUNCTION RESTORE payload [FLUSH | APPEND | REPLACE]
func functionRestore(c *shard.Call) error {
	if len(c.Args) > 4 {
		return resp.SubcommandSyntax("function", c.Args[1])
	}
	flush, replace := false, false
	if len(c.Args) == 4 {
		switch policy := c.Args[3]; {
		case resp.WordIs(policy, "FLUSH"):
			flush = true
		case resp.WordIs(policy, "REPLACE"):
			replace = true
		case !resp.WordIs(policy, "APPEND"):
			return resp.Error("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
		}
	}
	var sources []string
	err := rdb.EachFunction(c.Args[2], func(source []byte) error {
		sources = append(sources, string(source))
		return nil
	})
	switch {
	case errors.Is(err, rdb.ErrChecksum):
		return resp.ErrBadDumpPayload
	case err != nil:
		return resp.Error("ERR given type is not a function")
	}
	if t := tenantChangeOf(c, "function|restore"); t != nil {
		if _, err := t.load(sources, flush, replace); err != nil {
			return err
		}
		return c.Reply.OK()
	}
	if err := shelfOf(c).restore(sources, flush, replace, boundsOf(c)); err != nil {
		return err
	}
	if flush {
		c.Effect(c.Args...)
	} else {
		c.Effect(wordFunction, wordRestore, c.Args[2], wordReplace)
	}
	c.CountChanges(1)
	return c.Reply.OK()
}

// FUNCTION DUMP
func functionDump(c *engine.Context) error {
	owner := ownerFor(c.Session, "function|dump")
	return c.Reply.Bulk(dump(keeperOf(c.Engine).shelf.seenBy(owner), owner == ""))
}

// dumpVersion is the version of RDB files that Redis 7.0 reads, the first with functions.
const dumpVersion = 10

// FUNCTION KILL
func functionKill(s *engine.Session, c *engine.Command, _ [][]byte) bool {
	s.Engine().KillScriptFor(s, true, replyToKill(s, c))
	return true
}

// FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]
func functionList(c *engine.Context) error {
	var pattern []byte
	withCode := false
	for i := 2; i < len(c.Args); i++ {
		switch arg := c.Args[i]; {
		case !withCode && resp.WordIs(arg, "WITHCODE"):
			withCode = true
		case pattern == nil && resp.WordIs(arg, "LIBRARYNAME"):
			if i == len(c.Args)-1 {
				return resp.Error("ERR library name argument was not given")
			}
			i++
			pattern = c.Args[i]
		default:
			return resp.Error("ERR Unknown argument " + string(arg))
		}
	}
	w := c.Reply
	at, n := w.Deferred(), 0
	for _, l := range keeperOf(c.Engine).shelf.seenBy(ownerFor(c.Session, "function|list")) {
		if pattern != nil && !glob.MatchFold(pattern, []byte(l.name)) {
			continue
		}
		n++
		l.describe(w, withCode)
	}
	w.SetArray(at, n)
	return nil
}

func (l *library) describe(w *resp.Writer, withCode bool) {
	fields := 3
	if withCode {
		fields++
	}
	w.Map(fields)
	w.BulkString("library_name")
	w.BulkString(l.name)
	w.BulkString("engine")
	w.BulkString("LUA")
	w.BulkString("functions")
	w.Array(len(l.functions))
	for _, f := range l.functions {
		f.describe(w)
	}
	if withCode {
		w.BulkString("library_code")
		w.BulkString(l.source)
	}
}

func (f *function) describe(w *resp.Writer) {
	w.Map(3)
	w.BulkString("name")
	w.BulkString(f.name)
	w.BulkString("description")
	if f.described {
		w.BulkString(f.description)
	} else {
		w.Null()
	}
	w.BulkString("flags")
	at, n := w.Deferred(), 0
	for _, known := range &flagNames {
		if f.flags&known.flag != 0 {
			w.Simple(known.name)
			n++
		}
	}
	w.SetSet(at, n)
}

// FUNCTION STATS
func functionStats(c *engine.Context) error {
	running, isFunction := c.Engine.LongScriptOf(engine.LimitedToOwn(c.Session, "function|stats"))
	if running != nil && !isFunction {
		return resp.ErrBusyScript
	}
	w := c.Reply
	w.Map(2)
	w.BulkString("running_script")
	if running == nil {
		w.Null()
	} else {
		w.Map(3)
		w.BulkString("name")
		w.Bulk(running.Args[1])
		w.BulkString("command")
		w.Bulks(running.Args...)
		w.BulkString("duration_ms")
		w.Int(int64(running.Took / time.Millisecond))
	}
	libraries, functions, _ := keeperOf(c.Engine).shelf.counts()
	if owner := ownerFor(c.Session, "function|stats"); owner != "" {
		libraries, functions = 0, 0
		for _, l := range keeperOf(c.Engine).shelf.seenBy(owner) {
			libraries, functions = libraries+1, functions+len(l.functions)
		}
	}
	w.BulkString("engines")
	w.Map(1)
	w.BulkString("LUA")
	w.Map(2)
	w.BulkString("libraries_count")
	w.Int(int64(libraries))
	w.BulkString("functions_count")
	return w.Int(int64(functions))
}
