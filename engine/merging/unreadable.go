package merging

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

// A value that the storage backend cannot read stays as its stub, so clients get IOERR and never a missing key. Both ends of
// a link load the values of a message before they touch it, and so meet such a key before their first change:
//
//  1. An inlet that needs the value falls behind in that partition: it skips the changes, and asks for the whole partition.
//     The audit and an outlet ask as well, of a peer that has seen all changes of the key.
//  2. In a whole partition, the key is replaced by the sender's, if the sender has seen all of its changes here. If the sender has
//     nothing of the key, the stub stays. Otherwise the inlet stays behind, and asks again.
//  3. An outlet that needs the value postpones that partition, and tries again at each tick.
//  4. If the value is corrupt and no other peer can have it, the outlet leaves the key out instead, unless the receiver would
//     take that for a removal. The receiver keeps what it has, which then comes back by step 2.

// A pacing spaces attempts further and further. The zero value is due.
type pacing struct{ dueTick, waitTicks int }

// A request for a partition makes both sites walk their keys. Changes wait for that of an inlet that is behind.
const waitTicksMin, behindTicksMax, repairTicksMax = 5, 300, 6000

// attempt reports whether an attempt is due, and counts it.
func (p *pacing) attempt(tick, waitTicksMax int) bool {
	if tick < p.dueTick {
		return false
	}
	p.waitTicks = min(max(2*p.waitTicks, waitTicksMin), waitTicksMax)
	p.dueTick = tick + p.waitTicks
	return true
}

// isCorrupt reports whether a read has found wrong bytes. Any other failure may pass.
func isCorrupt(err error) bool {
	var corrupt interface{ Corrupt() }
	return errors.As(err, &corrupt)
}

// load brings the key's value into memory, or returns why it cannot be read.
func (k *key) load() error { return k.loadPortion(nil, nil) }

// loadPortion is load for a Portion, which may be nil. It also reads a member, if there is a name.
func (k *key) loadPortion(p *shard.Portion, member []byte) error {
	if !k.isOnDisk() {
		return nil
	}
	return shard.CatchReadFailure(func() error {
		if k.entryWith(p); p != nil && len(member) > 0 {
			k.shown(member)
		}
		return nil
	})
}

// isWithin reports whether a site that has seen a vector has seen all changes of the key.
func (k *key) isWithin(seen ledger.Vector) bool {
	h := &k.partition.horizon
	return seen.Covers(h.Settled) && seen.Covers(h.Floor) && k.loadHead().Within(seen) &&
		!slices.ContainsFunc(k.notedNames(nil), func(name []byte) bool {
			k.loadMember(name, &k.place)
			return !k.place.Within(seen)
		})
}

// mayBeAt reports whether a peer may have the key as it is here.
func (k *key) mayBeAt(site uint8) bool {
	report := k.partition.report(site)
	return report == nil || k.isWithin(report.Seen)
}

// seekCopy is the second part of step 1. Peers take turns, because one may have seen the key's changes and lack the key.
func (k *key) seekCopy(cause error) {
	p := k.partition
	if !p.repair.attempt(k.ticks, repairTicksMax) {
		return
	}
	k.log.Error("a value cannot be read: it is fetched from a site that has it, and until then the key can be set or deleted",
		"database", k.database, "key", shortName(k.name), "err", cause)
	holders := slices.DeleteFunc(slices.Clone(k.inlets), func(in *Inlet) bool {
		return !in.partitions.Has(p.number) || p.report(in.site) == nil || !k.mayBeAt(in.site)
	})
	if p.repairs++; len(holders) > 0 {
		holders[p.repairs%len(holders)].behind.Add(p.number)
	}
}

// unreadableKeys are some keys of one frame, by partition.
type unreadableKeys map[int][]named

func (u *unreadableKeys) add(k *key) {
	if *u == nil {
		*u = unreadableKeys{}
	}
	if number := k.partition.number; !u.has(k) {
		(*u)[number] = append((*u)[number], named{database: k.database, key: bytes.Clone(k.name)})
	}
}

func (u unreadableKeys) has(k *key) bool {
	return slices.ContainsFunc(u[k.partition.number], func(n named) bool { return n.database == k.database && bytes.Equal(n.key, k.name) })
}

// loadNeeds loads what the lease of a frame has left on disk, and notes the keys for which that fails.
func (in *Inlet) loadNeeds(frame []byte) {
	b := in.book
	in.unreadable, in.paged = nil, PartitionSet{}
	if in.checked.needs == nil {
		return
	}
	for _, n := range in.valuesToRead(frame) {
		k := b.openHashed(n.Database, n.Key, n.Hash, b.partitionOf(n.Key))
		if k.loadPortion(n.Portion(), nil) != nil {
			in.unreadable.add(k)
		} else if k.isOnDisk() {
			in.paged.Add(k.partition.number)
		}
	}
}

// fallBehind skips the keys of a message. The sender counts them as delivered, so only the whole partition makes up for them.
func (in *Inlet) fallBehind(r *ledger.Reader, p *partition) {
	for in.next(r) {
	}
	in.behind.Add(p.number)
}

// askWhileBehind is called at each tick.
func (in *Inlet) askWhileBehind() {
	b := in.book
	var unasked []*partition
	for number := range in.behind.All {
		if p := b.partitions[number]; p.awaited == nil {
			unasked = append(unasked, p)
		}
	}
	if in.behind.IsEmpty() {
		in.asking = pacing{}
	} else if len(unasked) > 0 && in.asking.attempt(b.ticks, behindTicksMax) {
		for _, p := range unasked {
			in.miss(p)
		}
	}
}

// canTakeWhole reports whether step 2 has an outcome for each unreadable key of a partition. r is at the keys of the message.
func (in *Inlet) canTakeWhole(r ledger.Reader, p *partition) bool {
	if len(in.unreadable[p.number]) == 0 {
		return true
	}
	var theirs keyMessage
	for theirs.read(&r) {
		if k := in.book.open(theirs.database, theirs.key, p); in.unreadable.has(k) && (!k.isWithin(in.message.seen) || pieceOf(&in.message.ranges, k.database, k.name) != piece{}) {
			return false
		}
	}
	return in.message.seen.Covers(p.horizon.Floor)
}

// mergeOrReplace is mergeWhole, or step 2 for an unreadable key.
func (in *Inlet) mergeOrReplace(k *key, theirs *keyMessage, x meeting) {
	if in.unreadable.has(k) {
		// What the sender lacks, it has removed only if this site has missed settled changes.
		isRemoved := !k.partition.seen.Covers(in.message.horizon.Floor) && k.isWithin(x.Theirs)
		if theirs.key == nil && !isRemoved || levelOf(typeOf(k.shallowEntry())) > x.level {
			return
		}
		k.log.Warn("a key whose value cannot be read is replaced by that of another site", "database", k.database, "key", shortName(k.name), "site", in.site)
		k.discardValue()
		k.drop(headsTable)
		k.headLoaded, k.partition.repair = false, pacing{}
		x.Mine, x.healing, x.keepsOwn, x.rejoin = nil, false, false, rejoinOf(nil, k.partition, &in.message)
	}
	k.mergeWhole(theirs, x)
}

// loadToSend loads the values that say is going to read, and reports whether the partition can be sent: see steps 3 and 4.
func (o *Outlet) loadToSend(p *partition) (ok bool) {
	ok = true
	o.eachRead(p.number, func(n named) {
		k := o.book.open(n.database, n.key, p)
		if !ok || o.leftOut.has(k) {
			return
		}
		portion, _ := o.portionOf(k, n)
		if err := k.loadPortion(portion, n.member); err != nil {
			k.seekCopy(err)
			if ok = isCorrupt(err) && o.mayLeaveOut(k); ok {
				o.leftOut.add(k)
			}
		}
	})
	if ok {
		for _, n := range o.leftOut[p.number] {
			o.book.log.Error("a corrupt value that no other site has is not sent", "database", n.database, "key", shortName(n.key), "site", o.site)
		}
	}
	return ok
}

// mayLeaveOut is the condition of step 4. A key that a whole partition lacks is removed, unless the receiver is new.
func (o *Outlet) mayLeaveOut(k *key) bool {
	p, to := k.partition, o.peers[k.partition.number]
	if o.nextKind(p) == kindWhole && slices.ContainsFunc(to.seen, func(s ledger.Span) bool { return p.seen.Last(s.Last.Site()) > 0 }) {
		return false
	}
	return !slices.ContainsFunc(k.levels.peers, func(site int) bool { return uint8(site) != o.site && k.mayBeAt(uint8(site)) })
}

// sayOrPostpone is say for a partition that had values on disk.
func (o *Outlet) sayOrPostpone(dst []byte, p *partition, to *peer) []byte {
	defer func() { o.leftOut = nil }()
	if o.loadToSend(p) {
		return o.say(dst, p, to)
	}
	o.postpone(p, to)
	return dst
}

// unlessCorrupt calls rewrite for the key unless its value is corrupt. It returns any other failure to read the value.
func (k *key) unlessCorrupt(rewrite func(*key)) error {
	switch err := k.load(); {
	case err == nil:
		rewrite(k)
	case isCorrupt(err):
		k.log.Error("a corrupt value is not sent to other sites", "database", k.database, "key", shortName(k.name), "err", err)
	default:
		return fmt.Errorf("read the value of %q: %w", shortName(k.name), err)
	}
	return nil
}
