package group

import "fmt"

// A ballot is what a replica has promised beside its entries, and Raft's stable store. It is one record, always
// synced:
//
//	version │ term │ term of the vote │ lax │ candidate │ incarnation │ epoch at which it was forced, if it was
//
// Owned by Raft's main loop.
type ballot struct {
	storage        *storage
	term, voteTerm uint64
	candidate      []byte
	incarnation    uint64
	forced         uint64 // see force.go
	lax            bool   // entries have been acknowledged that may not be on the medium
}

// keyTerm is Raft's name for the term. Its other number is the term of the vote, and its only text the candidate.
const keyTerm = "CurrentTerm"

// decodeBallot returns the zero ballot for no bytes.
func decodeBallot(p []byte) (ballot, error) {
	if len(p) == 0 {
		return ballot{}, nil
	}
	d := newDecoder(p)
	b := ballot{term: d.number(), voteTerm: d.number(), lax: d.flag(), candidate: d.text(), incarnation: d.number()}
	if len(d.rest) > 0 {
		b.forced = d.number()
	}
	return b, d.result("the vote")
}

// checkIncarnation refuses a ballot of a later incarnation than the replica's.
func (b *ballot) checkIncarnation(own uint64) error {
	if b.incarnation > own {
		return fmt.Errorf("the log is of incarnation %d, which is later than %d", b.incarnation, own)
	}
	return nil
}

func (b *ballot) load(s *storage) (err error) {
	if *b, err = decodeBallot(s.log.Vote()); err != nil {
		return err
	}
	if b.storage = s; b.incarnation != s.replica.o.Incarnation {
		return b.beginAnew()
	}
	if s.log.Lapsed() && !b.lax {
		return s.log.ClearLapse() // what is lost was promised to nobody
	}
	return nil
}

// beginAnew forgets an earlier incarnation, and its ballot last.
func (b *ballot) beginAnew() error {
	r := b.storage.replica
	if err := b.checkIncarnation(r.o.Incarnation); err != nil {
		return err
	}
	if err := b.storage.log.Erase(); err != nil {
		return err
	}
	*b = ballot{storage: b.storage, incarnation: r.o.Incarnation}
	b.save()
	return r.Err()
}

// save stops the replica if it fails, so that nobody hears of the promise.
func (b *ballot) save() {
	_ = b.storage.write(func() error {
		p := appendText(appendNumbers(nil, version, b.term, b.voteTerm, bit(b.lax)), b.candidate)
		if p = appendNumbers(p, b.incarnation); b.forced > 0 {
			p = appendNumbers(p, b.forced)
		}
		return b.storage.log.SetVote(p)
	})
}

// setLax is called before entries are stored.
func (b *ballot) setLax(lax bool) {
	if lax != b.lax && (lax || !b.storage.log.Lapsed()) {
		b.lax = lax
		b.save()
	}
}

// SetUint64 leaves the term of a vote to be saved with its candidate, which follows: after a crash in between,
// the candidate of an earlier term would have the vote (hashicorp/raft#661).
func (b *ballot) SetUint64(key []byte, n uint64) error {
	if string(key) != keyTerm {
		b.voteTerm = n
	} else if n != b.term {
		b.term = n
		b.save()
	}
	return nil
}

func (b *ballot) GetUint64(key []byte) (uint64, error) {
	if string(key) == keyTerm {
		return b.term, nil
	}
	return b.voteTerm, nil
}

func (b *ballot) Set(_, candidate []byte) error {
	b.candidate = candidate
	b.save()
	return nil
}

func (b *ballot) Get([]byte) ([]byte, error) { return b.candidate, nil }
