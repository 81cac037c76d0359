package replicated

import (
	"context"
	"fmt"
	"strconv"

	"hyperkv/internal/longcopy"
	"hyperkv/internal/rdb"
	"hyperkv/internal/slot"
)

// A longValue passes a long string, list, set, sorted set or hash from a file to its group, a parcel at a time. So neither a node nor
// a record of the Raft log has a copy of all of it. It uses ordinary commands, which older nodes and the cluster's followers know:
//
//  1. The value is built under a temporary key of the same slot, whose deadline has passed. Clients do not see that key, and it
//     expires if the intake ends early.
//  2. Each later parcel begins with a command that fails if the temporary key has gone, as by a client's FLUSHALL.
//  3. The key is renamed, and gets its real deadline.
//
// It is the rdb.Visitor of one value.
type longValue struct {
	rdb.Nothing
	in              *Intake
	ctx             context.Context
	group, database int
	temporary       []byte
	// adding is the command that collects elements, which have addingBytes. timing are the commands for their deadlines.
	adding      [][]byte
	addingBytes int
	timing      [][][]byte
}

const (
	// longValueBytes is the length in a file from which a value is long.
	longValueBytes = 4 << 20
	// elementBytes is what an element counts for beside its text.
	elementBytes = 16
	// passedDeadline is long past for clients, but not for the commands of a primary.
	passedDeadline = "1000"
)

// takesInParts reports whether a value of a type may be a longValue. Sites would be sent the temporary key again for each part.
func (in *Intake) takesInParts(t rdb.Type) bool {
	switch t.Kind() {
	case rdb.String, rdb.List, rdb.Set, rdb.ZSet, rdb.Hash:
		return in.d.topology.Load().Site.ID == 0
	}
	return false
}

// loadLong reads the value of a key from a file. Loaded has to follow.
func (in *Intake) loadLong(ctx context.Context, f *rdb.File, k *rdb.Key) error {
	v := &longValue{in: in, ctx: ctx, group: in.groupOf(k.Name), database: k.Database}
	v.temporary = fmt.Appendf(nil, "{%s}hyperkv:arriving:%d", slot.TagFor(slot.Of(k.Name)), in.right.Epoch)
	if err := f.Value(k.Type, v); err != nil {
		return err
	}
	if err := v.deliver(); err != nil {
		return err
	}
	if v.run([]byte("RENAME"), v.temporary, k.Name); k.Deadline == 0 {
		v.run([]byte("PERSIST"), k.Name)
	} else {
		v.run([]byte("PEXPIREAT"), k.Name, strconv.AppendInt(nil, k.Deadline, 10))
	}
	return nil
}

func (v *longValue) run(args ...[]byte) {
	v.in.noteLevel(v.in.d.engine.Table.Lookup(args[0]), args)
	v.in.add(v.group, v.database, args...)
}

// add copies the arguments for one element, and returns the copy of the first.
func (v *longValue) add(command string, args ...[]byte) (first []byte) {
	if v.adding == nil {
		v.adding = [][]byte{[]byte(command), v.temporary}
	}
	for _, arg := range args {
		v.adding, v.addingBytes = append(v.adding, longcopy.Clone(arg)), v.addingBytes+len(arg)+elementBytes
	}
	return v.adding[len(v.adding)-len(args)]
}

// time gives a member that was just added its deadline, unless that is 0.
func (v *longValue) time(command, word string, member []byte, deadline int64) {
	if deadline != 0 {
		v.timing = append(v.timing, [][]byte{[]byte(command), v.temporary, strconv.AppendInt(nil, deadline, 10), []byte(word), []byte("1"), member})
	}
}

func (v *longValue) deliverIfFull() error {
	if v.addingBytes < loadBytes {
		return nil
	}
	return v.deliver()
}

// deliver has the group commit what was collected, and begins the next parcel.
func (v *longValue) deliver() error {
	if v.adding == nil {
		return nil
	}
	v.run(v.adding...)
	for _, command := range v.timing {
		v.run(command...)
	}
	v.run([]byte("PEXPIREAT"), v.temporary, []byte(passedDeadline))
	v.adding, v.addingBytes, v.timing = nil, 0, nil
	if err := v.in.Loaded(v.ctx); err != nil {
		return err
	}
	v.run([]byte("RENAME"), v.temporary, v.temporary)
	return nil
}

func (v *longValue) String(text []byte) error {
	v.add("APPEND", text)
	return v.deliver()
}

// LongString implements rdb.LongStringTaker.
func (v *longValue) LongString(text *rdb.TextReader) error {
	var pieces []byte
	for text.More() {
		piece, err := text.Next()
		if pieces = append(pieces, piece...); err == nil && (len(pieces) >= loadBytes || !text.More()) {
			err, pieces = v.String(pieces), pieces[:0]
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (v *longValue) ListElement(text []byte) error {
	v.add("RPUSH", text)
	return v.deliverIfFull()
}

func (v *longValue) SetMember(member []byte, deadline int64) error {
	v.time("SPEXPIREAT", "MEMBERS", v.add("SADD", member), deadline)
	return v.deliverIfFull()
}

func (v *longValue) ZSetMember(member []byte, score float64) error {
	v.add("ZADD", strconv.AppendFloat(nil, score, 'g', -1, 64), member)
	return v.deliverIfFull()
}

func (v *longValue) HashField(field, value []byte, deadline int64) error {
	v.time("HPEXPIREAT", "FIELDS", v.add("HSET", field, value), deadline)
	return v.deliverIfFull()
}
