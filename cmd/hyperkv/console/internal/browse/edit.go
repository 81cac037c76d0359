package browse

import (
	"crypto/rand"
	"fmt"
	"strconv"

	"hyperkv/resp"
)

// attemptsMax is how often an edit is tried while other clients change other elements of the key.
const attemptsMax = 8

// An EditRequest is one change of a key.
type EditRequest struct {
	Database int
	Key      []byte
	// Action is "create", "expire" or "delete" for the key, or "add", "change" or "remove" for an element. A string has
	// only "change".
	Action string
	Type   string
	// Name is the field of a hash or a stream entry, the index in a list, the member of a sorted set, or the ID of a
	// stream entry that is removed. For a set, Name is the old member.
	Name []byte
	// Value is the new value, element, member of a set, or score.
	Value []byte
	// Seen is the Digest of the value that is changed or removed, as the user has seen it.
	Seen string
	// Seconds is the new TTL; 0 removes the TTL.
	Seconds int64
}

var (
	errChanged = fmt.Errorf("%w: another client has changed this value since it was loaded", ErrConflict)
	errGone    = fmt.Errorf("%w: the key has expired, or another client has deleted or replaced it", ErrConflict)
	errExists  = fmt.Errorf("%w: that name already exists", ErrConflict)
	errBusy    = fmt.Errorf("%w: other clients keep changing this key", ErrConflict)
)

// Edit makes a change. The key's TTL stays, and so does the TTL of a hash field.
func Edit(c *Client, q EditRequest) (done struct{}, err error) {
	l, err := c.open(q.Database, q.Key)
	if err != nil {
		return done, err
	}
	key := string(q.Key)
	switch {
	case len(q.Value) > ValueBytesMax:
		err = fmt.Errorf("%w: the value is longer than %d KiB", ErrRequest, ValueBytesMax>>10)
	case q.Action == "delete" && l.Allows("UNLINK", key):
		_, err = l.do("UNLINK", key)
	case q.Action == "delete":
		_, err = l.do("DEL", key)
	case q.Action == "expire":
		err = l.expire(key, q.Seconds)
	case q.Type == "string":
		err = l.editString(&q)
	default:
		err = l.editCollection(&q)
	}
	return done, err
}

func (l leader) expire(key string, seconds int64) error {
	if seconds < 0 {
		return fmt.Errorf("%w: a TTL cannot be negative", ErrRequest)
	}
	if seconds == 0 {
		_, err := l.do("PERSIST", key)
		return err
	}
	v, err := l.do("EXPIRE", key, itoa(seconds))
	if err == nil && v.Int == 0 {
		return errGone
	}
	return err
}

// editString needs no transaction: SET compares by itself.
func (l leader) editString(q *EditRequest) error {
	key, condition, conflict := string(q.Key), []string{"NX"}, errExists
	switch q.Action {
	case "create":
	case "change":
		old, err := l.do("GETRANGE", key, "0", strconv.Itoa(ValueBytesMax-1))
		if err != nil {
			return err
		}
		if digest(old.Str) != q.Seen {
			return errChanged
		}
		condition, conflict = []string{"IFEQ", old.Text(), "KEEPTTL"}, errChanged
	default:
		return fmt.Errorf("%w: a string has no action %q", ErrRequest, q.Action)
	}
	v, err := l.do(append([]string{"SET", key, string(q.Value)}, condition...)...)
	if err == nil && v.Null {
		return conflict
	}
	return err
}

// A plan is an edit of a collection: the conditions are checked under WATCH, and the commands run in a transaction.
type plan struct {
	conditions []condition
	commands   [][]string
}

// A condition is a read whose reply must be as expected.
type condition struct {
	read    []string
	holds   func(resp.Value) bool
	failure error
}

func planOf(q *EditRequest) (p plan, err error) {
	key, name, value := string(q.Key), string(q.Name), string(q.Value)
	require := func(failure error, holds func(resp.Value) bool, read ...string) {
		p.conditions = append(p.conditions, condition{read, holds, failure})
	}
	run := func(command ...string) { p.commands = append(p.commands, command) }
	unchanged := func(v resp.Value) bool { return !v.Null && digest(v.Str) == q.Seen }
	absent := func(v resp.Value) bool { return v.Null || v.Kind == resp.KindInt && v.Int == 0 }
	present := func(v resp.Value) bool { return !absent(v) }

	action := q.Action
	if action == "create" {
		action = "add"
		require(errExists, func(v resp.Value) bool { return v.Text() == "none" }, "TYPE", key)
	} else {
		require(errGone, func(v resp.Value) bool { return v.Text() == q.Type }, "TYPE", key)
	}
	switch q.Type + " " + action {
	case "hash add":
		require(errExists, absent, "HEXISTS", key, name)
		run("HSET", key, name, value)
	case "hash change":
		require(errChanged, unchanged, "HGET", key, name)
		run("HSETEX", key, "KEEPTTL", "FIELDS", "1", name, value)
	case "hash remove":
		if q.Seen != "" { // a value that is too long to be shown has no digest
			require(errChanged, unchanged, "HGET", key, name)
		}
		run("HDEL", key, name)
	case "list add":
		run("RPUSH", key, value)
	case "list change":
		require(errChanged, unchanged, "LINDEX", key, name)
		run("LSET", key, name, value)
	case "list remove": // no command removes by index
		marker := "removed by the console " + rand.Text()
		require(errChanged, unchanged, "LINDEX", key, name)
		run("LSET", key, name, marker)
		run("LREM", key, "1", marker)
	case "set add":
		require(errExists, absent, "SISMEMBER", key, value)
		run("SADD", key, value)
	case "set change": // adding first keeps a set of one member, and its TTL
		require(errChanged, present, "SISMEMBER", key, name)
		if name != value {
			require(errExists, absent, "SISMEMBER", key, value)
			run("SADD", key, value)
			run("SREM", key, name)
		}
	case "set remove":
		run("SREM", key, name)
	case "zset add":
		require(errExists, absent, "ZSCORE", key, name)
		run("ZADD", key, value, name)
	case "zset change":
		require(errChanged, unchanged, "ZSCORE", key, name)
		run("ZADD", key, value, name)
	case "zset remove":
		require(errChanged, unchanged, "ZSCORE", key, name)
		run("ZREM", key, name)
	case "stream add":
		run("XADD", key, "*", name, value)
	case "stream remove":
		run("XDEL", key, name)
	default:
		err = fmt.Errorf("%w: the type %q has no action %q", ErrRequest, q.Type, q.Action)
	}
	return p, err
}

func (l leader) editCollection(q *EditRequest) error {
	p, err := planOf(q)
	if err != nil {
		return err
	}
	for range attemptsMax {
		if ran, err := l.attempt(string(q.Key), p); ran || err != nil {
			return err
		}
	}
	return errBusy
}

// attempt reports false if the key has changed between WATCH and EXEC. After an error the connection is not used again, so
// an open transaction needs no DISCARD.
func (l leader) attempt(key string, p plan) (ran bool, err error) {
	if _, err := l.do("WATCH", key); err != nil {
		return false, err
	}
	for _, c := range p.conditions {
		v, err := l.do(c.read...)
		if err != nil {
			return false, err
		}
		if !c.holds(v) {
			return false, c.failure
		}
	}
	for _, command := range append([][]string{{"MULTI"}}, p.commands...) {
		if _, err := l.do(command...); err != nil {
			return false, err
		}
	}
	replies, err := l.do("EXEC")
	for _, reply := range replies.Elems {
		if err := reply.Err(); err != nil {
			return true, err
		}
	}
	return !replies.Null, err
}
