package datatype

import (
	"errors"
	"fmt"
	"iter"

	"hyperkv/internal/rdb"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// A list or stream in a file may be larger than memory. Only the value of a key can be paged out, and only between two
// turns. So BuildInSteps gives the key the beginning of such a value, and adds the rest step by step:
//
//	read and append ──► release the turn ──► wait for a checkpoint, if memory is crowded ──► open the key again
//
// Others would see a part of the value, so this is for a server that is loading.

// ErrStorage is in the errors of BuildInSteps that say nothing about the file.
var ErrStorage = errors.New("the value cannot be loaded into the storage backend")

// steps is the state of BuildInSteps.
type steps struct {
	pause    func() // releases the turn for a while; nil unless the value is built in steps
	bytesMax int64  // of one step
	bytes    int64
	// settled says that the key has a part of the value.
	settled bool
}

// A Target is the key that BuildInSteps makes, and on whose behalf.
type Target struct {
	rdb.Key
	Shard  *shard.Shard
	Client *shard.Client
	// AwaitLoad is called before each step, and returns when no write stall holds a loader.
	AwaitLoad func()
}

// BuildInSteps is Build for a caller that holds no turn, and for a value that may be larger than memory. The key loses an
// old value even if there is an error. Under the turn, before is called first, and after is called if all has gone well.
func (b *Builder) BuildInSteps(r *rdb.Reader, to Target, before func(*shard.Call) error, after func(*shard.Call)) (err error) {
	set, call := to.Shard.Set(), new(shard.Call).BindTo(to.Shard)
	needs := make(shard.Needs, len(set.Shards))
	needs[to.Shard.Index] = []shard.Need{{Database: to.Database, Key: to.Name, Hash: shard.Hash(to.Name)}}
	lease, _ := set.Fetch(needs, false) // so that the value is not demoted between two steps
	defer lease.End()
	b.Call, b.Key, b.Deadline = call, to.Name, to.Deadline
	step, stop := iter.Pull(func(yield func(struct{}) bool) {
		b.steps = steps{pause: func() { yield(struct{}{}) }, bytesMax: set.UncheckedBytesMax()}
		defer func() { b.steps = steps{} }()
		unreadable := shard.CatchReadFailure(func() error {
			if err = before(call); err == nil {
				err = b.Build(r, to.Type)
			}
			return nil
		})
		if unreadable != nil {
			err = fmt.Errorf("%w: %w", ErrStorage, unreadable)
		} else if err == nil {
			after(call)
		}
	})
	defer stop()
	for more := true; more; {
		to.AwaitLoad()
		to.Shard.Do(func() {
			call.BeginClient(to.Client, new(resp.Writer))
			call.Begin(to.Database, [][]byte{nil, to.Name})
			_, more = step()
		})
	}
	return err
}

// stepIsOver is told by the Loader of a type that object.IsQueue how many bytes it has added. If it reports true, the Loader
// calls nextStep, and goes on in the home that it gets.
func (b *Builder) stepIsOver(bytes int) bool {
	s := &b.steps
	s.bytes += int64(bytes)
	return s.bytesMax > 0 && s.bytes >= s.bytesMax
}

func (b *Builder) nextStep() (object.Home, error) {
	if b.staging { // without its deadline, which may pass meanwhile
		b.Call.DB.Settle(b.Key, b.current.ID, &b.staged, 0)
		b.staging, b.steps.settled = false, true
	}
	b.steps.bytes = 0
	b.steps.pause()
	v, _ := b.Call.DB.OpenForWrite(b.Key, b.current.ID)
	if v == nil {
		return nil, fmt.Errorf("%w: its key was removed meanwhile", ErrStorage)
	}
	return v, nil
}

// endSteps gives a value that is complete its deadline, and removes one that is not.
func (b *Builder) endSteps(complete bool) {
	if !b.steps.settled {
		return
	}
	switch e := b.Call.DB.Shallow().Peek(b.Key); {
	case !e.Exists():
	case !complete:
		b.Call.DB.Delete(b.Key, e)
	case b.Deadline != 0:
		b.Call.DB.SetDeadline(b.Key, e, b.Deadline)
	}
}
