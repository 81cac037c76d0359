package group

import "io"

// A State is what a group replicates. One goroutine calls its methods, and they may block. Each takes effect
// between two of the state's own commands.
type State interface {
	// Lead lets it run commands, whose effects it records. Follow ends that: nothing is recorded once it has
	// returned.
	Lead(*Leadership)
	Follow()
	// Apply is given each batch that was taken, in order. After an error the state is loaded again; if the
	// same batch fails once more, the replica stops.
	Apply(Batch) error
	// Cut begins a snapshot, and calls atCut at its moment before it returns. write is called once, on
	// another goroutine, and has returned before the next Cut or Load. A state that cannot be cut at present returns
	// nil, and is asked again.
	Cut(atCut func()) (write func(io.Writer) error)
	// Load replaces everything by a snapshot, or by nothing if that is nil.
	Load(snapshot io.Reader) error
}

// A Batch is the effects of whole commands, one behind the other.
type Batch struct {
	Effects     []byte // not to be changed; may be nil in an Own batch of Leadership.RecordParts
	Index       uint64 // in the log; after a Load the same batches come again
	ClockMillis int64  // of the leader; it never goes back
	Origin      uint8  // as it was recorded
	Own         bool   // this state has run the commands itself, and has their effects
	Bookmark    Bookmark
	Bytes       int // the length of the effects
}

// A Log keeps what a replica must remember; raftlog.Log is one, and says what the methods promise. Safe for
// concurrent use.
type Log interface {
	Bounds() (first, last uint64)
	Entry(index uint64) ([]byte, error)
	Append(index uint64, entries ...[]byte) error
	Reset(index uint64, entry []byte) error
	DropBefore(index uint64, spareBytes int64) error
	Erase() error
	Sync() error

	Vote() []byte
	SetVote([]byte) error
	Lapsed() bool
	ClearLapse() error

	SaveSnapshot(write func(body io.Writer) (label []byte, err error)) error
	OpenSnapshot() (label []byte, body io.ReadCloser, err error)
}
