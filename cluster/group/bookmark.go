package group

// A Lasting is a State that outlives its process. It keeps a Bookmark with all that it has at some moment, and makes the
// Log durable before that. A start then goes on from there, if that is not older than the snapshot.
type Lasting interface {
	// Resume comes before all else. It returns the encoded bookmark of what the state has, or nil. A Load may follow.
	Resume() []byte
	// Mark gives it the bookmark that holds after a load or an opening. Each Batch has the one that holds after it.
	Mark(Bookmark)
}

// A Bookmark says which batches a state has. Immutable.
type Bookmark struct {
	at position
	// A leader's state is ahead of its position: up to the last batch of own, or to ahead if it was resumed.
	own   *Leadership
	ahead uint64
	// What says when a snapshot is due.
	logBytes, snapshotBytes int64
}

// Encode is called between two of the state's own commands.
func (b *Bookmark) Encode() []byte {
	last := max(b.at.number, b.ahead)
	if b.own != nil {
		last = b.own.closeBatch()
		b.own.Flush()
	}
	return appendText(appendNumbers(nil, version, last, uint64(b.logBytes), uint64(b.snapshotBytes)), b.at.encode())
}

func decodeBookmark(p []byte) (*Bookmark, error) {
	d := newDecoder(p)
	b := &Bookmark{ahead: d.number(), logBytes: int64(d.number()), snapshotBytes: int64(d.number())}
	label := d.text()
	if err := d.result("a bookmark"); err != nil {
		return nil, err
	}
	at, err := decodePosition(label)
	b.at = *at
	return b, err
}

func (a *applier) bookmark() Bookmark {
	return Bookmark{a.referee.position, a.own, a.ahead, a.saving.logBytes, a.snapshotBytes.Load()}
}

func (a *applier) mark() {
	if a.o.Lasting != nil {
		a.o.Lasting.Mark(a.bookmark())
	}
}

// resume goes on from what the state has kept, and says whether it could.
func (a *applier) resume() bool {
	if a.o.Lasting == nil {
		return false
	}
	kept := a.o.Lasting.Resume()
	if kept == nil {
		return false
	}
	b, err := decodeBookmark(kept)
	if err != nil {
		a.logger.Warn("what the state has kept is not used", "error", err)
		return false
	}
	switch snapshot := a.snapshot.Load(); {
	case snapshot.index >= b.at.index && snapshot.opening == b.at.opening && snapshot.number <= b.ahead:
		b.at, b.logBytes = *snapshot, 0
	case snapshot.index >= b.at.index || !a.storage.has(b.at.mark):
		a.logger.Info("what the state has kept does not fit the log: it is loaded from its snapshot")
		return false
	}
	a.standAt(&b.at)
	a.ahead, a.saving.logBytes = b.ahead, b.logBytes
	a.snapshotBytes.Store(b.snapshotBytes)
	a.mark()
	return true
}

// isAhead says that the state has batches of an earlier process which the log has not shown to be taken yet.
func (a *applier) isAhead() bool { return a.referee.number < a.ahead }
