package engine

import (
	"bytes"
	"strconv"
	"sync/atomic"

	"hyperkv/shard"
)

// events says what happens to keys, to who subscribes to the channels that Redis has for it:
//
//	__keyspace@0__:key   the event
//	__keyevent@0__:event the key
//
// A shard tells of it under its turn, when the change is recorded. The messages promise it: they
// leave when a reply that promises it would.
type events struct {
	e       *Engine
	classes *atomic.Int64 // notify-keyspace-events
}

// happened implements shard.Hooks.Event.
func (v *events) happened(s *shard.Shard, database int, _ shard.EventClass, name string, key []byte) {
	c := &v.e.channels
	if c.names.Load() == 0 && (v.e.cluster == nil || !v.e.showsWholeCluster()) {
		return
	}
	channel := make([]byte, 0, 64)
	begin := func(kind string) {
		channel = strconv.AppendInt(append(append(channel[:0], "__key"...), kind...), int64(database), 10)
		channel = append(channel, "__:"...)
	}
	if v.classes.Load()&shard.EventClass('K').Bit() != 0 {
		begin("space@")
		v.tell(s, append(channel, key...), []byte(name))
	}
	if v.classes.Load()&shard.EventClass('E').Bit() != 0 {
		begin("event@")
		v.tell(s, append(channel, name...), key)
	}
}

// tell publishes an event of a shard. In a cluster it does that when the group has taken the change.
func (v *events) tell(s *shard.Shard, channel, message []byte) {
	e := v.e
	if e.cluster == nil {
		e.promise(channel, message)
		return
	}
	name, text := bytes.Clone(channel), bytes.Clone(message)
	e.cluster.WhenTaken(s, func() {
		if e.Publish(PlainChannel, name, text); e.showsWholeCluster() {
			e.cluster.Publish(PlainChannel, name, text)
		}
	})
}
