package backend

import (
	"errors"
	"log/slog"
	"time"
)

// A Table is one of the three that a backend has. Each is ordered by Key, and stored apart from the others.
type Table uint8

// The tables.
const (
	// State has the one record that says which checkpoint the rest is of.
	State Table = iota
	// Directory has a short record for each key of the dataset. A start reads all of it.
	Directory
	// Values has the segments of values, which are read one value at a time.
	Values

	// Tables is how many there are.
	Tables = 3
)

// A Key names a record. Keys are ordered by Number, and then by Segment. New numbers are higher than all before
// as a rule.
type Key struct {
	Number  uint64
	Segment uint32
}

// A Reader reads records. Safe for concurrent use.
type Reader interface {
	// Get appends a record to dst.
	Get(t Table, k Key, dst []byte) (record []byte, found bool, err error)
	// Iterate shows the records from a key on, in their order and as of one moment, for as long as visit wants more.
	// They are borrowed until visit returns.
	Iterate(t Table, from Key, visit func(k Key, record []byte) (more bool)) error
}

// A Requester is a Backend that can have the disk work on many records without waiting for any. It is optional.
type Requester interface {
	// Request says that records of up to RequestedBytesMax are about to be read, and may reorder the keys. It is a
	// hint, which cannot fail. Safe for concurrent use.
	Request(t Table, keys []Key)
}

// A CachedGetter is a Backend that can read a record without waiting for the disk. It is optional.
type CachedGetter interface {
	// GetCached is Get for a record that the backend's caches and the system's page cache have. It reports false for any
	// other record, and for any error: Get tells more. It may use the spare capacity of dst. Safe for concurrent use.
	GetCached(t Table, k Key, dst []byte) (record []byte, found bool)
}

// A StepGetter is a CachedGetter that has the disk start the read that a record lacks, so that one goroutine can wait for many
// records. It is optional.
type StepGetter interface {
	// GetStep is GetCached, and also reports whether it has stopped at a read that is now under way. With wait, it waits for
	// the first such read, and stops only at the second. Safe for concurrent use.
	GetStep(t Table, k Key, dst []byte, wait bool) (record []byte, found, started bool)
}

// A Collector is a Backend that gives back the room of deleted records only some time later. It is optional.
type Collector interface {
	// Collect asks for that room soon, even if it is little. It does not wait. Safe for concurrent use.
	Collect()
}

// A PageCopier is a Backend that keeps, until a batch is committed, a copy in memory of each page in which the batch replaces
// or deletes a record. It is optional.
type PageCopier interface {
	// PageBytes is the size of a page. It does not change.
	PageBytes() int64
}

// An Interrupter is a Backend whose batches may take longer than a shutdown can wait. It is optional.
type Interrupter interface {
	// Interrupt has the batch that is under way, and all later calls but Flush and Close, fail with ErrUnavailable. It does
	// not wait. Safe for concurrent use.
	Interrupt()
}

// RequestedBytesMax is how long a record may be for Request to be of use.
const RequestedBytesMax = 1536

// A View is the records as they were when it was made. Room that they take is not used again until Close.
type View interface {
	Reader
	Close()
}

// A Backend stores records. Safe for concurrent use, but one goroutine at a time calls Apply and Flush.
type Backend interface {
	Reader
	// Apply does all of a batch or, with an error, nothing, and keeps none of its memory. Readers see it from then on.
	// After a kill or a loss of power the batches up to some one are there, each as a whole. Only after ErrUnavailable
	// the whole batch may be there in spite of the error.
	Apply(*Batch) error
	// Flushed is the Sequence of the last batch since Open that is there after a loss of power; 0 if there is none.
	// It follows Apply by itself, at the latest when some tens of megabytes have come.
	Flushed() uint64
	// Flush returns when that is the last batch.
	Flush() error
	// View does not wait for the disk, or for Apply. It has all batches for which that has returned.
	View() (View, error)
	Stats() Stats
	// Close flushes, and waits for reads that are under way. Later ones, also of views, fail with ErrClosed.
	Close() error
}

// Stats are what a backend tells of itself.
type Stats struct {
	// DiskBytes is what its files take, and MemoryBytes what it holds beside the page cache.
	DiskBytes, MemoryBytes int64
}

// Options say what to open.
type Options struct {
	// Dir is the backend's own, and exists.
	Dir string
	// ReadOnly changes nothing there.
	ReadOnly bool
	// DiskBytes is how large the files may become; 0 for what the disk has.
	DiskBytes int64
	// MemoryBytes is about what it may use for buffers and caches; 0 for its default.
	MemoryBytes int64
	Log         *slog.Logger // nil: discard

	// The rest is for a backend whose records are in another process.

	// Socket and Timeout are storage_socket and storage_timeout. Tools leave both empty.
	Socket  string
	Timeout time.Duration
	// Discard says that snapshots and logs have everything that the backend has taken so far, and that it is to begin empty.
	Discard bool
	// Outages may be nil.
	Outages OutageListener
}

// OutageListener is told when the process of a backend is unavailable.
type OutageListener interface {
	// SetOutage is called before any call of the backend fails for that cause, and with nil when the outage is over.
	// SetOutage does not wait, and does not call the backend.
	SetOutage(cause error)
}

var (
	// ErrFull is in the error of Apply or Flush when the disk is full, or Options.DiskBytes are reached. The same call
	// succeeds once there is room, and a batch that only deletes, or is Beyond, is taken beyond DiskBytes.
	ErrFull = errors.New("there is no room")
	// ErrUnavailable is in the errors of a backend whose process is dead, slow, or serves the wrong store. The error says
	// nothing about the data. The changes of a batch that has failed with it are to be repeated in the next batch.
	ErrUnavailable = errors.New("the backend process is unavailable")
	// ErrCorrupt is in the error of a read that has found other bytes than were written, and would find them again.
	ErrCorrupt error = corruptError{}
	// ErrClosed says that the backend or the view is.
	ErrClosed = errors.New("the backend is closed")
)

type corruptError struct{}

func (corruptError) Error() string { return "it is damaged" }

// Corrupt marks the error for packages that know no backend.
func (corruptError) Corrupt() {}
