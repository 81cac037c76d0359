package crdt

// A Type is one of those that a key of Redis can have.
type Type uint8

// The types, with the Content of each.
const (
	TypeNone        Type = iota
	TypeString           // Cell
	TypeHash             // Map[Cell]
	TypeSet              // Set
	TypeScoredSet        // ScoredSet
	TypeList             // Sequence
	TypeStream           // Stream
	TypeHyperLogLog      // HyperLogLog
	typeCount
)

// Content is what a Key can have.
type Content[V any] interface {
	Value[V]
	Cell | Map[Cell] | Set | ScoredSet | Sequence | Stream | HyperLogLog
}

// A content is a Value of any of these types.
type content interface {
	merge(other content, m Meeting) content
	settle(Horizon) content
	clear(Event) content
	decode(*Decoder) content
	exists() bool
	isZero() bool
	encode(*Encoder)
}

var emptyContents = [typeCount]content{
	TypeString: typed[Cell]{}, TypeHash: typed[Map[Cell]]{}, TypeSet: typed[Set]{}, TypeScoredSet: typed[ScoredSet]{},
	TypeList: typed[Sequence]{}, TypeStream: typed[Stream]{}, TypeHyperLogLog: typed[HyperLogLog]{},
}

func typeOf[V Content[V]]() (t Type) {
	for is := false; !is; {
		t++
		_, is = emptyContents[t].(typed[V])
	}
	return t
}

type typed[V Content[V]] struct{ value V }

func (t typed[V]) merge(other content, m Meeting) content {
	return typed[V]{t.value.Merge(other.(typed[V]).value, m)}
}

func (t typed[V]) settle(h Horizon) content  { return typed[V]{t.value.Settle(h)} }
func (t typed[V]) clear(e Event) content     { return typed[V]{t.value.Clear(e)} }
func (t typed[V]) decode(d *Decoder) content { return typed[V]{t.value.Decode(d)} }
func (t typed[V]) exists() bool              { return t.value.Exists() }
func (t typed[V]) isZero() bool              { return t.value.IsZero() }
func (t typed[V]) encode(e *Encoder)         { t.value.Encode(e) }
