package replicated

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/engine/internal/values"
	"hyperkv/internal/effect"
	"hyperkv/internal/longcopy"
	"hyperkv/internal/rdb"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/persist/backend"
	"hyperkv/resp"
	"hyperkv/shard"
)

// Slots are moved by the leader of the shard that has them, while clients go on writing there:
//
//	topology   a new attempt ··························································· handed over ······· done
//	source          all keys ─► those changed meanwhile … ─► seal ─► the last changed ─┘           └► forget them
//	target     seal, forget the last attempt ···································► unseal
//
// After any failure the next attempt begins anew, and from then on no earlier one can hand the slots over. The ledger
// of a site moves as the keys do, and is written by whoever serves the slots: by nobody from the seal to the hand-over.

const (
	moveEvery = 100 * time.Millisecond
	moveRetry = time.Second
	// A parcel is so many keys, or about so many bytes.
	parcelKeys  = 512
	parcelBytes = 1 << 20
	// fetchedKeys are packed at a time.
	fetchedKeys = 64
	// stepPatience is how long the target may take for one step.
	stepPatience = 5 * time.Minute
)

var errSuperseded = errors.New("another attempt has begun")

// moveSlots carries out the moves whose source this node leads.
func (d *Dataset) moveSlots() {
	for node.Tick(d.ctx, moveEvery, nil) {
		t := d.node.Topology()
		if t == nil || t.Move == nil || t.Recovering() {
			continue
		}
		x := departure{state: d.states[t.Move.From], move: *t.Move, changed: map[place]struct{}{}}
		if x.as = x.lead.Load(); x.as == nil {
			continue
		}
		if err := x.run(); err != nil && d.ctx.Err() == nil {
			d.log.Warn("slots have not moved yet", "slots", x.move.Slots.String(), "err", err)
			node.Pause(d.ctx, moveRetry, nil)
		}
	}
}

// A departure is one attempt, and the shard.Observer of its source.
type departure struct {
	*state
	as     *lead
	move   topology.Move
	parcel []byte // effects that are still to be sent
	again  bool   // the keys that are packed may have been sent before

	// Owned by the turn.
	changed map[place]struct{}
	flushed bool
}

type place struct {
	database int
	key      string
}

func (x *departure) run() error {
	x.departing.Lock()
	defer x.departing.Unlock()
	if t := x.topology.Load(); t.Recovering() || t.Move == nil { // a recovery has counted the group's keys, or will
		return errSuperseded
	}
	if !x.move.Handed {
		if err := x.begin(); err != nil {
			return err
		}
		if err := x.copy(); err != nil {
			return err
		}
		if err := x.advance((*topology.Topology).HandOver); err != nil {
			return err
		}
	}
	if err := x.forget(x.as, x.move.Slots); err != nil {
		return err
	}
	if err := x.setFence(x.as, fence{Epoch: x.node.Topology().Epoch}); err != nil {
		return err
	}
	x.log.Info("slots have moved", "slots", x.move.Slots.String(), "from", x.move.From, "to", x.move.To)
	return x.advance(func(t *topology.Topology) { t.Move = nil })
}

// advance changes the topology, if its move is still as this attempt knows it.
func (x *departure) advance(change func(*topology.Topology)) error {
	var next *topology.Move
	err := x.Change(x.ctx, func(t *topology.Topology) error {
		if t.Move == nil || *t.Move != x.move || t.Recovering() {
			return errSuperseded
		}
		change(t)
		next = t.Move
		return nil
	})
	if err == nil && next != nil {
		x.move = *next
	}
	return err
}

func (x *departure) begin() error {
	sealed := x.currentFence().Sealed != nil
	if _, err := x.node.Leader(x.move.To); err != nil && !sealed {
		return err
	}
	err := x.advance(func(t *topology.Topology) { t.Move.Attempt = t.Epoch })
	if err == nil && sealed {
		err = x.setFence(x.as, fence{Epoch: x.move.Attempt})
	}
	if err != nil {
		return err
	}
	return x.send(stepBegin)
}

// copy leaves the slots sealed here, and complete at the target.
func (x *departure) copy() error {
	var stop func(*shard.Call)
	r := &x.recorders[x.shards[0].Index]
	x.exclusive(func(c *shard.Call) { stop, r.departure = c.Observe(func(*shard.Shard) shard.Observer { return x }), x })
	defer x.exclusive(func(c *shard.Call) {
		r.departure = nil
		stop(c)
	})
	err := x.eachKeys(x.as, x.move.Slots, x.pack)
	x.again = true
	// As long as that shortens the time for which they are sealed.
	for count, before := math.MaxInt/2, math.MaxInt; err == nil && count > parcelKeys && count < before-before/8; {
		before = count
		count, err = x.sendChanged()
	}
	if err == nil {
		err = x.setFence(x.as, fence{Epoch: x.move.Attempt, Sealed: new(x.move.Slots)})
	}
	if err == nil {
		_, err = x.sendChanged()
	}
	if err != nil {
		return err
	}
	return x.send(stepEnd)
}

func (x *departure) Before(*shard.Change) {}

func (x *departure) After(c *shard.Change) {
	if c.All {
		x.flushed = true
	} else {
		x.keyChanged(c.Database, c.Key)
	}
}

// ledgerChanged is After for the ledger, of which observers hear nothing.
func (x *departure) ledgerChanged(e *effect.Effect) {
	keys := e.Args[1:2]
	if resp.WordIs(e.Args[0], "DEL") {
		keys = e.Args[1:]
	}
	for _, key := range keys {
		x.keyChanged(e.Database, key)
	}
}

func (x *departure) keyChanged(database int, key []byte) {
	if x.move.Slots.Has(slot.Of(key)) {
		x.changed[place{database, string(key)}] = struct{}{}
	}
}

// sendChanged says how many keys there were.
func (x *departure) sendChanged() (count int, err error) {
	var changed map[place]struct{}
	x.exclusive(func(*shard.Call) {
		if changed, x.changed = x.changed, map[place]struct{}{}; x.flushed {
			err = errors.New("the shard was emptied")
		}
	})
	if err == nil {
		err = x.pack(slices.Collect(maps.Keys(changed)))
	}
	if err != nil {
		return 0, err
	}
	return len(changed), x.send(stepKeys)
}

// pack adds keys to the parcel as they are now, and sends it whenever it is full.
func (x *departure) pack(keys []place) (err error) {
	for len(keys) > 0 && err == nil {
		lease, count := x.fetch(keys[:min(len(keys), fetchedKeys)])
		err = x.asLeader(x.as, func(c *shard.Call) error {
			for n := 0; n < count && len(x.parcel) < parcelBytes; n, keys = n+1, keys[1:] {
				if x.again { // the target may have the old value on disk, which RESTORE would read under the turn
					x.parcel = effect.Append(x.parcel, keys[0].database, []byte("DEL"), []byte(keys[0].key))
				}
				if err := shard.CatchReadFailure(func() error { x.parcel = appendKey(x.parcel, c, keys[0]); return nil }); err != nil {
					return x.unreadable(keys[0], err)
				}
			}
			return nil
		})
		if lease.End(); err == nil && len(x.parcel) >= parcelBytes {
			err = x.send(stepKeys)
		}
	}
	return err
}

// unreadable ends the attempt. The group's snapshot and log have the value, and so have the other copies.
func (x *departure) unreadable(at place, cause error) error {
	if !errors.Is(cause, backend.ErrUnavailable) {
		x.as.Reload()
	}
	return fmt.Errorf("read the value of %.64q: %w", at.key, cause)
}

// fetch brings the values of the first keys from the storage backend, if there is one, and says how many keys these
// are: no more than the parcel has room for, since the others would take memory only to be read again.
func (x *departure) fetch(keys []place) (lease *shard.Lease, count int) {
	set := x.engine.Shards
	if set.Backend() == nil {
		return nil, len(keys)
	}
	var needs shard.Needs
	_ = x.asLeader(x.as, func(c *shard.Call) error { // one who leads no more finds that out when it packs
		for room := parcelBytes - len(x.parcel); count < len(keys) && (count == 0 || room > 0); count++ {
			database, key := keys[count].database, []byte(keys[count].key)
			if e := c.DBAt(database).Shallow().Held(key); e.Exists() {
				needs.Add(set, database, key)
				room -= shard.WholeBytes(e)
			}
		}
		return nil
	})
	return set.Lease(needs), count
}

// appendKey appends the effect that makes a key what it is here.
func appendKey(p []byte, c *shard.Call, at place) []byte {
	db, key, w := c.DBAt(at.database), []byte(at.key), rdb.NewPlainWriter(rdb.Version)
	e := db.Peek(key)
	if e.Exists() && e.ValueBytes() > longcopy.ChunkBytes {
		w.Expect(e.ValueBytes())
	}
	if !e.Exists() || !values.Write(w, e, db.OpenCollection(key, e), c.Limits(), c.Now, true) {
		return effect.Append(p, at.database, []byte("DEL"), key)
	}
	return effect.Append(p, at.database, []byte("RESTORE"), key, c.Int(e.Deadline()), w.Payload(), []byte("REPLACE"), []byte("ABSTTL"))
}

// send has the target take a step with the parcel, for as long as both leaders stay.
func (x *departure) send(step byte) error {
	target, err := x.node.Leader(x.move.To)
	if target == nil {
		return cmp.Or(err, node.ErrNoLeader)
	}
	ctx, cancel := context.WithTimeout(x.ctx, stepPatience)
	defer cancel()
	go func(to int) {
		for node.Pause(ctx, moveEvery, nil) {
			if now, _ := x.node.Leader(to); now == nil || now.ID != target.ID || x.lead.Load() != x.as {
				cancel()
			}
		}
	}(x.move.To)
	message := longcopy.Append(binary.LittleEndian.AppendUint64([]byte{step}, x.move.Attempt), x.parcel)
	x.parcel = nil
	longcopy.ReleaseDead(len(message)) // this node may have a replica of the target too
	_, err = x.node.Call(ctx, target.ID, "arrival", message)
	return err
}
