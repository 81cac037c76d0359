package keys

import (
	"errors"
	"fmt"
	"sync"

	"hyperkv/engine"
	"hyperkv/engine/internal/datatype"
	"hyperkv/engine/internal/values"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

var restoreHistory = []string{
	"3.0.0: Added the `REPLACE` modifier.",
	"5.0.0: Added the `ABSTTL` modifier.",
	"5.0.0: Added the `IDLETIME` and `FREQ` options.",
}

const restoreSyntax = "key ttl:integer serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds:integer] [FREQ frequency:integer]"

var dumping = []engine.Command{{
	Name: "DUMP", Arity: 2, Run: dump,
	Keys: engine.OneKey("RO access"), Flags: engine.Read,
	Tips:    []string{"nondeterministic_output"},
	Summary: "Returns the value of a key in the format of RDB files.",
	Since:   "2.6.0", Complexity: "O(N) with the size of the value",
	Syntax: "key",
}, {
	Name: "RESTORE", Arity: -4, Run: restore, ValueBytes: restoredBytes, Level: restoredLevel,
	Keys: engine.OneKey("OW update"), Flags: engine.Write | engine.DenyOOM | engine.Dangerous,
	Summary: "Creates a key from a DUMP payload.",
	Since:   "2.6.0", Complexity: "O(N) with the size of the value; O(N*log(N)) for a sorted set of N members",
	Syntax: restoreSyntax, History: restoreHistory,
}, {
	Name: "RESTORE-ASKING", Arity: -4, Run: restore, ValueBytes: restoredBytes, Level: restoredLevel, Group: "server",
	Keys: engine.OneKey("OW update"), Flags: engine.Write | engine.DenyOOM | engine.Asking | engine.Dangerous,
	Summary: "Creates a key from a DUMP payload during a slot migration.",
	Since:   "3.0.0", Complexity: "O(N) with the size of the value; O(N*log(N)) for a sorted set of N members",
	Syntax: restoreSyntax, History: restoreHistory,
}}

// dumpVersion is the RDB version that readers of a payload are taken to know, that
// of Redis 7.0: who dumps a value may want to restore it somewhere else.
const dumpVersion = 10

// DUMP key
func dump(c *shard.Call) error {
	e := c.DB.Lookup(c.Key())
	if !e.Exists() {
		return c.Reply.Null()
	}
	w := rdb.BorrowWriter(dumpVersion)
	defer w.Release()
	w.Own() // a server that cannot keep all of the value refuses the payload
	w.KeepAnnexes()
	v := c.DB.OpenCollection(c.Key(), e)
	if v != nil {
		w.Expect(object.NodeBytes(v.Type(), v.Encoding(), v.Root(), v.Nodes()) / 2) // as a rule it is compressed
	}
	if !values.Write(w, e, v, c.Limits(), c.Now, false) {
		return c.Reply.Null()
	}
	return c.Reply.Bulk(w.Payload())
}

const (
	errIdleTime   resp.Error = "ERR Invalid IDLETIME value, must be >= 0"
	errFrequency  resp.Error = "ERR Invalid FREQ value, must be >= 0 and <= 255"
	errDataFormat resp.Error = "ERR Bad data format"

	frequencyMax = 255
)

// restoreOptions are the words behind the payload.
type restoreOptions struct {
	replace, absolute bool
	// idle is for how many seconds the key was not used, and frequency its counter; -1 if not said.
	idle      int64
	frequency int
}

func parseRestore(args [][]byte) (o restoreOptions, err error) {
	o.idle, o.frequency = -1, -1
	for i := 0; i < len(args); i++ {
		more := i+1 < len(args)
		switch {
		case resp.WordIs(args[i], "REPLACE"):
			o.replace = true
		case resp.WordIs(args[i], "ABSTTL"):
			o.absolute = true
		case resp.WordIs(args[i], "IDLETIME") && more && o.frequency < 0:
			i++
			var ok bool
			if o.idle, ok = resp.ParseInt(args[i]); !ok {
				return o, resp.ErrNotInteger
			}
			if o.idle < 0 {
				return o, errIdleTime
			}
		case resp.WordIs(args[i], "FREQ") && more && o.idle < 0:
			i++
			n, ok := resp.ParseInt(args[i])
			if !ok {
				return o, resp.ErrNotInteger
			}
			if n < 0 || n > frequencyMax {
				return o, errFrequency
			}
			o.frequency = int(n)
		default:
			return o, resp.ErrSyntax
		}
	}
	return o, nil
}

var (
	wordRestore = []byte("RESTORE")
	wordReplace = []byte("REPLACE")
	wordAbsTTL  = []byte("ABSTTL")
)

// A restorer is what RESTORE works with, which is more than a small value is worth making
// anew.
type restorer struct {
	check  *rdb.Checker
	reader *rdb.Reader
	build  datatype.Builder
}

var restorers = sync.Pool{New: func() any { return &restorer{check: rdb.NewChecker(), reader: rdb.NewBytesReader(nil)} }}

// done gives it back.
func (r *restorer) done() {
	r.reader.Reset(nil)
	r.build.Release()
	restorers.Put(r)
}

// refused is the error about a payload. What a newer server has written is not wrong: it is said
// what it is.
func refused(p rdb.Payload, err error) error {
	if refusal, ok := errors.AsType[resp.Error](err); ok { // the payload is right, and its type is not admitted
		return refusal
	}
	if p.Version > rdb.Version && errors.Is(err, rdb.ErrUnsupported) {
		return resp.Error(string(errDataFormat) + ": " + err.Error())
	}
	return errDataFormat
}

// inOlderForm is a payload of a newer server as DUMP would write it, for replicas that do not
// know its version; nil if there is no older one.
func inOlderForm(p rdb.Payload) []byte {
	if p.Version <= dumpVersion {
		return nil
	}
	w := rdb.NewWriter(nil, dumpVersion)
	w.Own()
	if p.Write(w) != nil || w.Version() >= p.Version {
		return nil
	}
	return w.Payload()
}

// forOlderReplicas is the payload of a stream without its idempotency state and released entries, or of a set without the TTLs of
// its members; nil for a value that has none of these. A replica that refuses the whole payload keeps this one, which it gets first.
func forOlderReplicas(p rdb.Payload) []byte {
	if !p.HasAnnex() && p.Type != rdb.TypeSetMetadata {
		return nil
	}
	w := rdb.NewWriter(nil, dumpVersion)
	if p.Write(w) != nil {
		return nil
	}
	return w.Payload()
}

func restoredLevel(_ *engine.Engine, args [][]byte) int { return datatype.PayloadLevel(args[3]) }

// compressionRatioMax is about the most by which LZF shortens a payload.
const compressionRatioMax = 90

// restoredBytes is about how large the value of RESTORE can be.
func restoredBytes(args [][]byte) int64 { return compressionRatioMax * int64(len(args[3])) }

// RESTORE key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]
// RESTORE-ASKING key ttl serialized-value [...]
//
// Only the end of the reading shows whether the payload is right, and nothing may change if it
// is not: until then the value is nobody's.
func restore(c *shard.Call) error {
	key, ttl, bytes := c.Args[1], c.Args[2], c.Args[3]
	options, err := parseRestore(c.Args[4:])
	if err != nil {
		return err
	}
	was, replaces := typeIfExists(c.DB.Shallow().LookupWrite(key))
	if replaces && !options.replace {
		return resp.ErrBusyKey
	}
	if err := c.AbsenceRefusal(key); err != nil && !options.replace {
		return err
	}
	deadline, ok := resp.ParseInt(ttl)
	switch {
	case !ok:
		return resp.ErrNotInteger
	case deadline < 0:
		return resp.ErrInvalidTTL
	}
	payload, err := rdb.OpenPayload(bytes)
	if errors.Is(err, rdb.ErrChecksum) {
		return resp.ErrBadDumpPayload
	}
	if err != nil {
		return refused(payload, err)
	}
	if deadline != 0 && !options.absolute {
		deadline += c.Clock
	}
	r := restorers.Get().(*restorer)
	defer r.done()
	b := &r.build
	b.Call, b.Key, b.Deadline = c, key, deadline
	if deadline == 0 || deadline > c.Now {
		payload.Open(r.reader)
		err = b.Build(r.reader, payload.Type)
	} else {
		err = r.check.Check(payload)
	}
	if err != nil {
		return refused(payload, err)
	}
	e := c.DB.Shallow().Peek(key)
	switch {
	case b.Built():
		c.DB.SetUsage(key, options.idle, options.frequency)
		if c.Recorded() {
			recordRestore(c, b, payload, deadline, deadline != 0 && !options.absolute)
		}
		if replaces {
			c.Event(shard.EventNew, "new", key)
		}
		c.Event(shard.EventGeneric, "restore", key)
		if replaces {
			c.DB.AfterOverwrite(key, was)
		}
	case e.Exists():
		// What was to take its place has expired already.
		c.EffectRemoved(key)
		c.DB.Delete(key, e)
		c.Event(shard.EventGeneric, "del", key)
	}
	return c.Reply.OK()
}

// recordRestore names the effects of a RESTORE that has built its value.
func recordRestore(c *shard.Call, b *datatype.Builder, payload rdb.Payload, deadline int64, isRelative bool) {
	key, bytes := c.Args[1], c.Args[3]
	if plain := forOlderReplicas(payload); plain != nil {
		c.Effect(wordRestore, key, c.Int(deadline), plain, wordReplace, wordAbsTTL)
		c.Effect(wordRestore, key, c.Int(deadline), bytes, wordReplace, wordAbsTTL)
	} else if older := inOlderForm(payload); older != nil {
		c.Effect(wordRestore, key, c.Int(deadline), older, wordReplace, wordAbsTTL)
	} else if isRelative || len(b.Recounted) > 0 {
		c.Effect(wordRestore, key, c.Int(deadline), bytes, wordReplace, wordAbsTTL)
	}
	for _, g := range b.Recounted { // a replay takes the payload as it is
		c.Effect([]byte("XGROUP"), []byte("SETID"), key, g.Name, fmt.Appendf(nil, "%d-%d", g.Last.Ms, g.Last.Seq), []byte("ENTRIESREAD"), c.Int(g.Read))
	}
}
