package sketch

import (
	"slices"

	"hyperkv/engine"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// What the command tables of the five types share. As in Redis, their commands cause no keyspace events of their own, and Since names
// the version of the module.

const (
	reads  = engine.Read | engine.Fast
	writes = engine.Write | engine.DenyOOM
)

var (
	readKey    = engine.OneKey("RO access")
	updatedKey = engine.OneKey("RW update")
	createdKey = engine.OneKey("RW insert")
	// readAndUpdatedKey is for a write that answers counts or items.
	readAndUpdatedKey = engine.OneKey("RW access update")
)

// quickBytesMax is how much of a body a command may fill, copy or search on an event loop.
const quickBytesMax = 1 << 20

// A planner reads the arguments of a command that creates a value.
type planner func(args [][]byte, limits *object.Limits) (blank, error)

// bodyBytes is engine.Command.ValueBytes. Settings change the size of no large value.
func (plan planner) bodyBytes(args [][]byte) int64 {
	b, _ := plan(args, &object.DefaultLimits)
	return int64(b.bodyBytes)
}

// isQuick is engine.Command.Quick.
func (plan planner) isQuick(c *shard.Call) bool {
	b, _ := plan(c.Args, c.Limits())
	return b.bodyBytes <= quickBytesMax
}

// create is the handler of a command that creates a value under a key that does not exist.
func (plan planner) create(c *shard.Call, id object.Type, exists error) error {
	if c.DB.Shallow().LookupWrite(c.Key()).Exists() {
		return exists
	}
	b, err := plan(c.Args, c.Limits())
	if err == nil && id == object.CountMin { // which would replace one with smaller dimensions
		err = c.AbsenceRefusal(c.Key())
	}
	if err == nil {
		err = new(value).create(c, id, b)
	}
	if err != nil {
		return err
	}
	return c.Reply.OK()
}

// areSmall reports whether the values of keys are in memory, and have quickBytesMax together.
func areSmall(c *shard.Call, keys [][]byte) bool {
	bytes := 0
	for _, key := range keys {
		if e := c.DB.Shallow().Held(key); e.Exists() {
			if bytes += e.ValueBytes(); e.IsStub() || bytes > quickBytesMax {
				return false
			}
		}
	}
	return true
}

// isSmall is engine.Command.Quick for a command that works on all of its key's value.
func isSmall(c *shard.Call) bool { return areSmall(c, c.Args[1:2]) }

// mergedKeys are the keys of "MERGE destination numkeys source…".
var mergedKeys = slices.Concat(updatedKey, engine.CountedKeys(2, "RO access"))

// mergesLittle is engine.Command.Quick for such a command.
func mergesLittle(c *shard.Call) bool {
	count, _ := resp.ParseInt(c.Args[2])
	return count <= 0 || count > int64(len(c.Args)-3) || isSmall(c) && areSmall(c, c.Args[3:3+count])
}

// indexOfWord returns the position of the first argument that is a word, in any case, or -1.
func indexOfWord(args [][]byte, word string) int {
	return slices.IndexFunc(args, func(arg []byte) bool { return resp.WordIs(arg, word) })
}

// parseBetween reads an integer, and reports whether it is one from low to high.
func parseBetween(text []byte, low, high int64) (n int64, ok bool) {
	n, ok = resp.ParseInt(text)
	return n, ok && low <= n && n <= high
}

// A fact is one entry in the reply of an INFO command.
type fact struct {
	name  string
	value uint64
}

func replyFacts(w *resp.Writer, facts ...fact) error {
	w.Map(len(facts))
	return appendFacts(w, facts...)
}

func appendFacts(w *resp.Writer, facts ...fact) error {
	for _, f := range facts {
		w.Simple(f.name)
		w.Int(int64(f.value))
	}
	return nil
}
