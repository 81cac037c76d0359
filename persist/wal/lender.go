package wal

import (
	"slices"
	"sync"

	"hyperkv/internal/longcopy"
)

// A Lender has the memory for the long records of logs that are read side by side, each of which would otherwise hold its
// longest record. A log waits while others use all of it, and a record that is longer than all goes alone. Safe for concurrent use.
type Lender struct {
	bytesMax int

	mu       sync.Mutex // guards what follows
	returned sync.Cond
	// lentBytes and spareBytes are capacities.
	lentBytes, spareBytes int
	spare                 [][]byte
}

// NewLender returns a Lender of so many bytes.
func NewLender(bytesMax int) *Lender {
	l := &Lender{bytesMax: bytesMax}
	l.returned.L = &l.mu
	return l
}

// A Loan is what one log has of a Lender. A nil Loan lends nothing. Owned by the goroutine that reads the log.
type Loan struct {
	from  *Lender
	bytes []byte
	// counted is the part of Lender.lentBytes.
	counted int
}

// NewLoan returns nil for a nil Lender.
func (l *Lender) NewLoan() *Loan {
	if l == nil {
		return nil
	}
	return &Loan{from: l}
}

// borrow waits for a buffer of at least n bytes. The Loan has none.
func (loan *Loan) borrow(n int) []byte {
	l := loan.from
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.lentBytes > 0 && l.lentBytes+n > l.bytesMax {
		l.returned.Wait()
	}
	if i := slices.IndexFunc(l.spare, func(p []byte) bool { return cap(p) >= n }); i >= 0 {
		loan.bytes, l.spareBytes = l.spare[i], l.spareBytes-cap(l.spare[i])
		l.spare = slices.Delete(l.spare, i, i+1)
	} else {
		l.discardAbove(l.bytesMax - l.lentBytes - n)
		loan.bytes = make([]byte, n)
	}
	loan.counted = cap(loan.bytes)
	l.lentBytes += loan.counted
	return loan.bytes
}

// Forgive lets other logs borrow as if this one had nothing. A replay calls it before it waits for them.
func (loan *Loan) Forgive() {
	if loan == nil || loan.counted == 0 {
		return
	}
	l := loan.from
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lentBytes, loan.counted = l.lentBytes-loan.counted, 0
	l.returned.Broadcast()
}

// repay returns the buffer, if there is one.
func (loan *Loan) repay() {
	if loan == nil || loan.bytes == nil {
		return
	}
	l := loan.from
	l.mu.Lock()
	defer l.mu.Unlock()
	l.discardAbove(l.bytesMax - (l.lentBytes - loan.counted) - cap(loan.bytes))
	l.lentBytes, l.spareBytes, l.spare = l.lentBytes-loan.counted, l.spareBytes+cap(loan.bytes), append(l.spare, loan.bytes)
	loan.bytes, loan.counted = nil, 0
	l.returned.Broadcast()
}

// end is repay for a log that has been read. It may be the last, so nothing stays spare.
func (loan *Loan) end() {
	if loan == nil {
		return
	}
	loan.repay()
	loan.from.mu.Lock()
	defer loan.from.mu.Unlock()
	loan.from.discardAbove(0)
}

// discardAbove gives spare buffers back to the system until at most so many bytes are left. It needs mu.
func (l *Lender) discardAbove(bytes int) {
	for len(l.spare) > 0 && l.spareBytes > bytes {
		longcopy.Discard(l.spare[0])
		l.spareBytes -= cap(l.spare[0])
		l.spare = slices.Delete(l.spare, 0, 1)
	}
}
