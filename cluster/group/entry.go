package group

import "github.com/hashicorp/raft"

// An entry of the log, on the disk and between nodes:
//
//	version │ term │ kind │ nothing, the members, or a record
const (
	entryEmpty = iota
	entryMembers
	entryRecord
)

// A mark names an entry. Two logs that have it are the same up to there.
type mark struct{ index, term uint64 }

// before says that a log which ends with m is older than one which ends with other.
func (m mark) before(other mark) bool {
	return m.term < other.term || m.term == other.term && m.index < other.index
}

func (d *decoder) mark() mark { return mark{d.number(), d.number()} }

// headerBytesMax is more than stands before the bytes that an entry, a record or a message carries.
const headerBytesMax = 96

func appendEntry(p []byte, e *raft.Log) []byte {
	p = appendNumbers(p, version, e.Term)
	switch e.Type {
	case raft.LogCommand:
		return appendText(appendNumbers(p, entryRecord), e.Data)
	case raft.LogConfiguration:
		return appendMembers(appendNumbers(p, entryMembers), membersOf(raft.DecodeConfiguration(e.Data)))
	}
	return appendNumbers(p, entryEmpty)
}

// entry reads what follows the version. Raft panics for types and members that it cannot read, so it only
// gets those that are made here.
func (d *decoder) entry(index uint64) *raft.Log {
	e := &raft.Log{Index: index, Term: d.number(), Type: raft.LogNoop}
	switch d.atMost(entryRecord) {
	case entryRecord:
		e.Type, e.Data = raft.LogCommand, d.text()
	case entryMembers:
		e.Type, e.Data = raft.LogConfiguration, raft.EncodeConfiguration(configurationOf(d.members()))
	}
	return e
}
