package keyspace

// SetDeadline changes when the key expires, in Unix milliseconds; 0 means never.
func (d *DB) SetDeadline(hash uint64, e Entry, at int64) Entry {
	r := e.r
	if at == r.deadline() {
		return e
	}
	if r.flags()&flagDeadline != 0 {
		d.changeDeadline(e, at)
		return e
	}
	// The field goes between the key's length and the key. Only records in
	// slots lack it, so what has to move is short.
	was := r.size()
	start := fixedBytes + varintBytes(len(r.key()))
	rest := was - start
	if size := was + deadlineBytes; d.fits(e.ref, size) {
		copy(r.bytes(start+deadlineBytes, rest), r.bytes(start, rest))
		*r.byteAt(1) |= flagDeadline
		r.setDeadline(at)
		d.records.Resize(e.ref, was, size)
		d.fileDeadline(e)
		return e
	}
	ref := d.records.Alloc(was + deadlineBytes)
	fresh := Entry{d, record{d.records.At(ref)}, ref}
	copy(fresh.r.bytes(0, start), r.bytes(0, start))
	copy(fresh.r.bytes(start+deadlineBytes, rest), r.bytes(start, rest))
	*fresh.r.byteAt(1) |= flagDeadline
	fresh.r.setDeadline(at)
	d.succeed(hash, e, fresh)
	return fresh
}

// changeDeadline gives another deadline, or 0, to a record that has the field.
func (d *DB) changeDeadline(e Entry, at int64) {
	if !e.r.postpone(at) {
		d.refile(e, at)
	}
}

// refile is changeDeadline that always moves the record in the order of deadlines.
func (d *DB) refile(e Entry, at int64) {
	d.unfileDeadline(e)
	e.r.setDeadline(at)
	d.fileDeadline(e)
}

// fileDeadline puts a record into the order of deadlines, if it has one.
func (d *DB) fileDeadline(e Entry) {
	if at := e.r.filedAt(); at != 0 {
		d.deadlines.insert(at, e.ref, &d.records)
	}
}

func (d *DB) unfileDeadline(e Entry) {
	if at := e.r.filedAt(); at != 0 {
		d.deadlines.remove(at, e.ref)
	}
}

// NextDeadline returns a time before which nothing expires. It may be earlier
// than the earliest deadline; NextDue then finds nothing and corrects it.
func (d *DB) NextDeadline() (at int64, ok bool) {
	return d.deadlines.lowest, d.deadlines.count > 0
}

// refilesMax is how many keys with postponed deadlines one call of NextDue moves.
const refilesMax = 64

// NextDue returns the entry with the earliest deadline if that is not after now, or the zero Entry. The caller deletes it.
// more is false once nothing is due. Otherwise the Entry is zero only after refilesMax keys.
func (d *DB) NextDue(now int64) (e Entry, more bool) {
	for range refilesMax {
		ref := d.deadlines.due(now, &d.records)
		if ref == 0 {
			return Entry{}, false
		}
		if e = d.entry(ref); e.r.filedAt() == e.r.deadline() {
			return e, true
		}
		d.refile(e, e.r.deadline())
	}
	return Entry{}, true
}
