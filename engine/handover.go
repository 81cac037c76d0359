package engine

import (
	"context"
	"slices"

	"hyperkv/resp"
)

// A Job is commands of one client that run where their groups are led. Those on one slot keep their order.
type Job struct {
	Caller  Caller
	Errands []Errand
	// Pin is the connection that watches the client's keys, before the job and after it; nil for none.
	Pin Pin
}

// A Caller is what a leader needs to know of another node's client.
type Caller struct {
	User            string
	Database, Proto int
	Level           ReadLevel
	NoTouch         bool
}

// A Pin is a connection that is kept for one client.
type Pin interface{ Release() }

// An Errand is one command of a Job.
type Errand struct {
	Kind ErrandKind
	// Slot says where it goes, or Group if that is negative.
	Slot, Group int
	// Request is so many Commands in RESP. The Reply is that of the last.
	Request  []byte
	Commands int
	Reply    []byte
}

// An ErrandKind says what an errand does at the leader. One that is neither a read nor a write is alone in its job.
type ErrandKind uint8

// The kinds. A read may be repeated.
const (
	ErrandWrite ErrandKind = iota
	ErrandRead
	ErrandWatch
	ErrandExec
)

// Elsewhere is how the node with a token answers an errand that it has not run. No script can say the same.
func Elsewhere(token string) resp.Error { return resp.Error("ELSEWHERE " + token) }

func (e *Errand) add(args ...[]byte) {
	e.Request = resp.AppendCommand(e.Request, args...)
	e.Commands++
}

func (e *Errand) addWords(words ...string) {
	e.Request = resp.AppendCommandString(e.Request, words...)
	e.Commands++
}

// A handover is the commands of a burst that other nodes run. A session has one at a time.
type handover struct {
	pending
	job     Job
	started bool
	blocks  bool // its command may wait for other clients
	selects int  // the database that its EXEC leaves selected
	cancel  context.CancelFunc
	err     error
}

const errNotPortable resp.Error = "ERR The transaction changes the connection or the server, and another node leads its keys: send it there"

// portable says that the commands do the same on another connection. Nearly all do that a script may call.
func (m *multi) portable() bool {
	return !slices.ContainsFunc(m.commands, func(q queued) bool {
		c := q.command
		return c.Is(NoScript) && c.Script == nil && c.fullName != "unwatch" || c.fullName == "readonly" || c.fullName == "readwrite"
	})
}

func (s *Session) caller() Caller {
	c := Caller{User: s.UserName(), Database: s.db, Proto: s.proto, Level: s.visit.Level, NoTouch: s.client.NoTouch}
	if c.Level == ReadStale {
		c.Level = ReadLeader
	}
	return c
}

// handOn adds a command to the handover of the burst.
func (s *Session) handOn(c *Command, args [][]byte, at int) admission {
	if seen := s.engine.cluster.changes.Load(); s.visit.stillShares() { // the command must not overtake that change
		return s.park(seen)
	}
	errand, err := s.errandOf(c, args, at)
	if err != nil {
		return s.turnAway(c, err)
	}
	v, b := s.visit, &s.loop.burst
	if v.handover != nil && v.handover.job.Caller != s.caller() {
		s.fence()
		return deferred
	}
	if v.handover == nil {
		v.handover = &handover{pending: pending{session: s, handedOn: true}, job: Job{Caller: s.caller()}}
	}
	s.forgetScriptSlot()
	h := v.handover
	h.blocks = c.Is(Blocking) && (c.Waits == nil || c.Waits(args))
	if c.aborts || c.watches {
		h.job.Pin, v.watch.pin = v.watch.pin, nil
	}
	if c.aborts {
		h.selects = s.selectedByExec()
		s.discard()
	}
	if c.standsAlone() {
		s.hold = holdFence
	}
	v.barred |= 1 << s.groupOf(at)
	h.job.Errands, h.replies = append(h.job.Errands, errand), append(h.replies, replyRange{entry: b.count})
	b.entries[b.count] = entry{next: -1, remote: &h.pending, drop: s.takeDrop()}
	b.count++
	b.mixed = true
	return diverted
}

func (s *Session) errandOf(c *Command, args [][]byte, at int) (Errand, error) {
	errand := Errand{Slot: at}
	switch {
	case c.aborts && !s.multi.portable():
		return errand, errNotPortable
	case c.aborts:
		errand.Kind = ErrandExec
		for _, q := range s.multi.commands {
			s.engine.bringScript(&errand, q.command, q.args)
		}
		errand.addWords("MULTI")
		for _, q := range s.multi.commands {
			errand.add(q.args...)
		}
	case c.watches:
		errand.Kind = ErrandWatch
	case onlyReads(c.Flags) && !c.Is(Blocking):
		errand.Kind = ErrandRead
	}
	if !s.engine.bringScript(&errand, c, args) {
		return errand, resp.ErrNoScript
	}
	errand.add(args...)
	return errand, nil
}

// bringScript lets the scripts of this node count for its clients, wherever they run. False says that the command
// names one that is not here.
func (e *Engine) bringScript(errand *Errand, c *Command, args [][]byte) bool {
	switch c.fullName {
	case "eval", "eval_ro":
		e.Scripting().Remember(args[1])
	case "evalsha", "evalsha_ro":
		source, known := e.Scripting().Source(args[1])
		if known {
			errand.addWords("CLUSTER", "PROXY", "SCRIPT", source)
		}
		return known
	}
	return true
}

func (s *Session) selectedByExec() int {
	db := s.db
	for _, q := range s.multi.commands {
		if q.command.fullName == "select" {
			if n, ok := resp.ParseInt(q.args[1]); ok && n >= 0 && n < int64(s.engine.config.Databases) {
				db = int(n)
			}
		}
	}
	return db
}

// handover is nil if there is none.
func (s *Session) handover() *handover {
	if s.visit == nil {
		return nil
	}
	return s.visit.handover
}

// startHandover sends off what the burst has gathered.
func (s *Session) startHandover() {
	h, l := s.handover(), s.loop
	if h == nil || h.started {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	h.started, h.cancel, h.finished = true, cancel, h.finish
	room := 0
	for i := range h.job.Errands {
		room += len(h.job.Errands[i].Request)
	}
	s.engage(&h.pending, room)
	l.engine.Totals.HandedOn.Add(uint64(len(h.job.Errands)))
	go func() {
		h.err = l.engine.cluster.Proxy(ctx, &h.job)
		l.complete(&h.pending)
	}()
}

// finish takes in what has come of the job. On the loop.
func (h *handover) finish() {
	s, first := h.session, &h.job.Errands[0]
	v := s.visit
	h.cancel()
	v.handover, v.barred = nil, 0
	if h.job.Pin != nil {
		if v.watch = (clusterWatch{slot: first.Slot, pin: h.job.Pin}); s.closed {
			v.watch.drop()
		}
	}
	if h.err != nil {
		s.loseTrack(h.err)
		return
	}
	for i := range h.replies {
		h.replies[i].start = len(h.reply)
		h.reply = append(h.reply, h.job.Errands[i].Reply...)
		h.replies[i].end = len(h.reply)
	}
	if first.Kind == ErrandExec && first.Reply[0] == '*' && first.Reply[1] != '-' {
		s.Select(h.selects)
	}
}

// loseTrack ends the connection of a client of whose commands nobody knows whether they have run.
func (s *Session) loseTrack(err error) {
	if !s.closed {
		s.engine.Log.Debug("closing a client whose command is undecided", "client", s.info.id, "err", err)
		s.engine.Totals.UndecidedClosed.Add(1)
		s.close()
		s.out.Close() // also if replies are held: those behind the gap would be taken for others
	}
}

// blocksElsewhere says that a command of the session may wait for other clients at another node.
func (s *Session) blocksElsewhere() bool {
	h := s.handover()
	return h != nil && h.started && h.blocks
}
