package browse

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"strconv"

	"hyperkv/internal/quantity"
	"hyperkv/resp"
)

// An EditRequest is one change of a key.
type EditRequest struct {
	Database int
	Key      []byte
	// Action is "create", "expire", "rename" or "delete" for the key, or "add", "change", "expire-element" or "remove" for an
	// element. A string or a document has "change", and "replace" for a value that the user has seen only in part.
	Action string
	Type   string
	// Name is the field of a hash or a stream entry, the index in a list, the member of a sorted set, or the ID of a
	// stream entry that is removed. For a set, Name is the old member. For "rename", Name is the key's new name.
	Name []byte
	// Value is the new value, element, member of a set, or score.
	Value []byte
	// Seen is the Digest of the value that is changed or removed, as the user has seen it.
	Seen string
	// SeenRow is the RowDigest of the list element or the stream entry that is removed; empty if unknown.
	SeenRow string
	// SeenBytes is the length of a field's value that was too long to have a Digest; 0 if unknown.
	SeenBytes int64
	// Seconds is the new TTL; 0 removes the TTL.
	Seconds int64
	// ExpiresAtMillis is the element's expiry time that "expire-element" replaces, as the user has seen it; 0 if unknown.
	ExpiresAtMillis int64
	// Version is the state of the key that the action expects; "create" and a string's "change" need none. Without a
	// Version, the key only needs to have the Type.
	Version *Version
}

// hasSeen reports whether an element is the one that the user has seen.
func (q *EditRequest) hasSeen(element []byte) bool {
	return digest(element) == cmp.Or(q.SeenRow, q.Seen)
}

var (
	errChanged = fmt.Errorf("%w: another client has changed this value since it was loaded", ErrConflict)
	errGone    = fmt.Errorf("%w: the key has expired, or another client has deleted or replaced it", ErrConflict)
	errExists  = fmt.Errorf("%w: that name already exists", ErrConflict)
	errBusy    = fmt.Errorf("%w: other clients keep changing this key", ErrConflict)
)

// Edit makes a change. The key's TTL stays, and so does the TTL of a hash field or of a set's member.
func Edit(c *Client, q EditRequest) (struct{}, error) { return struct{}{}, edit(c, &q, ValueBytesMax) }

// Upload is Edit for a value from a file, which may have up to TransferBytesMax.
func Upload(c *Client, q EditRequest) (struct{}, error) {
	return struct{}{}, edit(c, &q, TransferBytesMax)
}

func edit(c *Client, q *EditRequest, valueBytesMax int64) error {
	l, err := c.open(q.Database, q.Key)
	switch {
	case err != nil:
		return err
	case int64(len(q.Value)) > valueBytesMax:
		return fmt.Errorf("%w: the value is longer than %s", ErrRequest, quantity.Bytes(valueBytesMax))
	case q.Seconds < 0:
		return fmt.Errorf("%w: a TTL cannot be negative", ErrRequest)
	case q.Action == "delete", q.Action == "expire", q.Action == "rename", q.Action == "replace":
		return l.editKey(q)
	case q.Type == "string":
		return l.editString(q)
	case q.Type == documentType:
		return l.editDocument(q)
	}
	return l.editCollection(q)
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

// A plan is an edit of a collection: the commands run if the conditions hold. See transact.go.
type plan struct {
	conditions []condition
	commands   [][]string
	// replaces reports that the commands add the Value to a set, which gets the TTL of the Name, and remove the Name.
	replaces bool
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
	unchanged := func(v resp.Value) bool { return !v.Null && q.hasSeen(v.Str) }
	absent := func(v resp.Value) bool { return v.Null || v.Kind == resp.KindInt && v.Int == 0 }
	present := func(v resp.Value) bool { return !absent(v) }
	requireField := func() {
		if q.Seen == "" { // a value that is too long to be shown has no digest
			require(errChanged, present, "HEXISTS", key, name)
			if q.SeenBytes != 0 {
				require(errChanged, func(v resp.Value) bool { return v.Int == q.SeenBytes }, "HSTRLEN", key, name)
			}
		} else {
			require(errChanged, unchanged, "HGET", key, name)
		}
	}
	expireElement := func() {
		commands := memberCommands[q.Type]
		if q.ExpiresAtMillis != 0 {
			require(errChanged, func(v resp.Value) bool { return at(v, 0).Int == q.ExpiresAtMillis }, commands.expiry, key, commands.keyword, "1", name)
		}
		if q.Seconds == 0 {
			run(commands.persist, key, commands.keyword, "1", name)
		} else {
			run(commands.expire, key, itoa(q.Seconds), commands.keyword, "1", name)
		}
	}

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
	case "hash change": // FXX, or a field that expires just now would come back without a TTL
		require(errChanged, unchanged, "HGET", key, name)
		run("HSETEX", key, "FXX", "KEEPTTL", "FIELDS", "1", name, value)
	case "hash remove":
		requireField()
		run("HDEL", key, name)
	case "hash expire-element":
		requireField()
		expireElement()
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
			p.replaces = true
		}
	case "set remove":
		require(errChanged, present, "SISMEMBER", key, name)
		run("SREM", key, name)
	case "set expire-element":
		require(errChanged, present, "SISMEMBER", key, name)
		expireElement()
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
		if q.SeenRow != "" {
			require(errChanged, func(v resp.Value) bool { return entryDigest(at(v, 0)) == q.SeenRow }, "XREVRANGE", key, name, name)
		}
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
	key := string(q.Key)
	prepare := func(l leader) ([][]string, error) { return l.prepare(q, p) }
	var reply resp.Value
	if p.replaces {
		reply, err = l.transactReplacement(key, prepare)
	} else {
		reply, err = l.transact(key, prepare)
	}
	if isOOM(err) && q.Type == "list" && q.Action == "remove" { // a full tenant has transactions, but no room for the marker
		prepare = func(l leader) ([][]string, error) { return l.prepareRemovalByValue(q, p) }
		reply, err = l.transact(key, prepare)
	}
	if isOOM(err) && (q.Action == "remove" || q.Action == "expire-element") {
		reply, err = l.transactWhenFull(key, prepare, err)
	}
	if err == errBusy && q.Version != nil {
		return ErrKeyChanged
	}
	if err == nil && reply.Kind == resp.KindInt && reply.Int == 0 && (q.Type == "hash" && q.Action == "change" || q.Action == "remove") {
		return errChanged
	}
	return err
}

// prepare checks the conditions of a plan, and returns its commands.
func (l leader) prepare(q *EditRequest, p plan) ([][]string, error) {
	for _, c := range p.conditions {
		v, err := l.do(c.read...)
		if err != nil {
			return nil, err
		}
		if !c.holds(v) {
			return nil, c.failure
		}
	}
	key := string(q.Key)
	// The Version comes last: the user may go on despite another Version, but not despite another element.
	if q.Version != nil && l.version(key, q.Type).Value != q.Version.Value {
		return nil, ErrKeyChanged
	}
	if !p.replaces {
		return p.commands, nil
	}
	v, err := l.do("SPEXPIRETIME", key, "MEMBERS", "1", string(q.Name))
	switch expiry := at(v, 0).Int; {
	case err != nil:
		return nil, err
	case expiry > 0: // in one command, because a tenant may have room for the member and then none for its TTL
		return [][]string{{"SADDEX", key, "PXAT", itoa(expiry), "MEMBERS", "1", string(q.Value)}, p.commands[1]}, nil
	case expiry != -1: // the member has expired just now
		return nil, errChanged
	}
	return p.commands, nil
}

// prepareRemovalByValue is prepare for a list that has no room for a marker. LREM alone removes the first or the last of
// equal elements; any other still needs the marker.
func (l leader) prepareRemovalByValue(q *EditRequest, p plan) ([][]string, error) {
	commands, err := l.prepare(q, p)
	if err != nil {
		return nil, err
	}
	key, index := string(q.Key), string(q.Name)
	v, err := l.do("LINDEX", key, index)
	if err != nil {
		return nil, err
	}
	if !q.hasSeen(v.Str) {
		return nil, errChanged
	}
	element := v.Text()
	for _, end := range []string{"1", "-1"} {
		if found, ok := l.optional("LPOS", key, element, "RANK", end); ok && !found.Null && itoa(found.Int) == index {
			return [][]string{{"LREM", key, end, element}}, nil
		}
	}
	return commands, nil
}
