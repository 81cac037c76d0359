package sorting

import "sync"

// A fewRoom is the memory for sorting a small collection, which would cost more to allocate than to sort.
type fewRoom struct {
	texts     [2 << 10]byte
	places    [sortFew]place
	rows      [2 * sortFew]row
	rowsTaken int
}

var idleRooms = sync.Pool{New: func() any { return new(fewRoom) }}

// takeRows allocates if the room has too few left.
func (r *fewRoom) takeRows(n int) []row {
	free := r.rows[r.rowsTaken:]
	if n > len(free) {
		return make([]row, n)
	}
	r.rowsTaken += n
	return free[:n:n]
}

func (r *fewRoom) release() {
	clear(r.rows[:r.rowsTaken]) // their elements may be huge
	r.rowsTaken = 0
	idleRooms.Put(r)
}
