package group

// A Request is what tests see of one, and how they make one.
type Request struct {
	Group          uint16
	Kind           string
	Term           uint64
	Index, AtTerm  uint64
	Committed      uint64
	Entries, Bytes int
}

var kindNames = []string{"append", "prevote", "vote", "invited vote", "invite", "inquire", "fetch"}

func Peek(p []byte) Request {
	q, _ := decodeRequest(p)
	return Request{q.group, kindNames[q.kind], q.term, q.at.index, q.at.term, q.committed, len(q.entries), len(p)}
}

// Encode leaves out entries.
func (r Request) Encode() []byte {
	q := request{group: r.Group, term: r.Term, at: mark{r.Index, r.AtTerm}, committed: r.Committed}
	for kindNames[q.kind] != r.Kind {
		q.kind++
	}
	return q.encode()
}

func AnswerOfLeader(term, last uint64) []byte {
	return (&answer{term: term, yes: true, last: mark{last, term}}).encode()
}

func IsYes(p []byte) bool {
	a, _ := decodeAnswer(p)
	return a.yes
}

// TransferUnannounced has Raft refuse proposals without the replica's knowledge.
func (r *Replica) TransferUnannounced() { r.instance.Load().raft.LeadershipTransfer() }

// ProposeLate puts the next batch of a leadership into the log, as one does that has waited in Raft's channel.
func (r *Replica) ProposeLate(l *Leadership, effects string) {
	p := piece{opening: l.opening, number: l.recorded.Load() + 1, pieces: 1, effects: []byte(effects)}
	r.instance.Load().raft.Apply(p.encode(), 0)
}
