package object

import "hyperkv/shard/ds"

// A Home is where the root of a collection lives: the value part of its key's
// record. The root of a small collection is all of it; that of a large one leads
// to what it has in the arena of nodes.
type Home interface {
	// Change must be called before the collection changes: it is how everybody who has to
	// know is told. It answers who wants to know of each member that changes, nil for
	// nobody; whoever wants to know is told before it changes.
	Change() MemberObserver
	// Encoding is what the root is to be read as.
	Encoding() Encoding
	SetEncoding(e Encoding)
	// Root is borrowed until the next Resize or SetMemberDeadline.
	Root() []byte
	// Resize makes the root n bytes long and returns it: what was there is kept as
	// far as it fits, what is new is zero.
	Resize(n int) []byte
	// Nodes is the arena for what does not fit the root.
	Nodes() *ds.Arena
	// Hold is what the trees of the collection keep for who reads it as it was; nil if
	// nobody does that here.
	Hold() *Hold
	// MemberDeadline is when the first member expires, in Unix milliseconds, 0
	// for never.
	MemberDeadline() int64
	SetMemberDeadline(at int64)
}

// A SelectiveHome is a Home that can be told of a change which is nothing to those
// who wait for the key, as most changes of a stream's groups are.
type SelectiveHome interface {
	Home
	ChangeUnawaited() MemberObserver
}

// Limits are the sizes up to which collections are kept packed, and the sizes of
// their nodes: Redis' settings of the same names. A Limits is immutable.
type Limits struct {
	HashListpackEntries, HashListpackValue int
	SetListpackEntries, SetListpackValue   int
	SetIntsetEntries                       int
	ZSetListpackEntries, ZSetListpackValue int
	// ListListpackSize is a number of elements, or, below 0, a size: -1 for 4 KiB,
	// -2 for 8 KiB, up to -5 for 64 KiB.
	ListListpackSize                   int
	StreamNodeBytes, StreamNodeEntries int
	// StreamIDMPSeconds and StreamIDMPSize are the IdempotencyLimits of a stream that has none of its own.
	StreamIDMPSeconds, StreamIDMPSize int
	HLLSparseBytes                    int
	// The others are the parameters of a filter that a command creates without naming them.
	BloomErrorRate                     float64
	BloomCapacity, BloomExpansion      int
	CuckooCapacity, CuckooExpansion    int
	CuckooBucketSize, CuckooIterations int
	// CuckooLayersMax is the number of layers at which a cuckoo filter takes no more items.
	CuckooLayersMax int
}

// DefaultLimits are Redis' defaults.
var DefaultLimits = Limits{
	HashListpackEntries: 512, HashListpackValue: 64,
	SetListpackEntries: 128, SetListpackValue: 64, SetIntsetEntries: 512,
	ZSetListpackEntries: 128, ZSetListpackValue: 64,
	ListListpackSize: -2,
	StreamNodeBytes:  4096, StreamNodeEntries: 100,
	StreamIDMPSeconds: 100, StreamIDMPSize: 100,
	HLLSparseBytes: 3000,
	BloomErrorRate: 0.01, BloomCapacity: 100, BloomExpansion: 2,
	CuckooCapacity: 1024, CuckooExpansion: 1, CuckooBucketSize: 2, CuckooIterations: 20, CuckooLayersMax: 32,
}

// packedBytesMax bounds the root of a packed collection whatever the limits say.
const packedBytesMax = 1 << 28

// Remains is what is left to free of a collection whose record is gone.
type Remains struct {
	trees  [treesMax]Tree
	leaves [treesMax]leafKind // of each tree
	count  int
}

// Release takes everything that a value keeps in the arena away from its root,
// which is not used any more. any is false when there is nothing.
func Release(t Type, e Encoding, root []byte, nodes *ds.Arena) (r Remains, any bool) {
	r.count = treesOf(t, e)
	for i := range r.count {
		r.trees[i], r.leaves[i] = LoadTree(nodes, root[i*TreeStateBytes:]), leavesOf(t, i)
	}
	return r, r.count > 0
}

// Free frees up to budget leaves and tells whether there are more.
func (r *Remains) Free(budget int) (more bool) {
	for ; r.count > 0; r.count-- {
		t := &r.trees[r.count-1]
		if budget = t.freeNested(r.leaves[r.count-1], budget); t.depth > 0 {
			return true
		}
	}
	return false
}

// Bytes is what Free has still to free, without the trees that are nested in leaves.
func (r *Remains) Bytes() (bytes int) {
	for i := range r.count {
		bytes += r.trees[i].Bytes()
	}
	return bytes
}

// Copied gives the root of a value, which was copied byte by byte from a value
// whose nodes are in another arena or the same, copies of its own of all that.
func Copied(t Type, e Encoding, root []byte, nodes, from *ds.Arena) {
	for i := range treesOf(t, e) {
		copyTree(root[i*TreeStateBytes:], leavesOf(t, i), nodes, from)
	}
}

// NodeBytes is what a value occupies beside its record.
func NodeBytes(t Type, e Encoding, root []byte, nodes *ds.Arena) (bytes int) {
	for i := range treesOf(t, e) {
		state := root[i*TreeStateBytes:]
		if leaves := leavesOf(t, i); leaves.nests() {
			tree := LoadTree(nodes, state)
			bytes += tree.bytesNested(leaves)
		} else {
			bytes += TreeBytes(state)
		}
	}
	return bytes
}
