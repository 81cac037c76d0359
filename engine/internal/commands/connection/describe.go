package connection

import (
	"strconv"
	"strings"
	"time"

	"hyperkv/engine"
)

// A peer is one client as CLIENT LIST and its filters see it: taken down once,
// so that what was filtered is also what is shown.
type peer struct {
	session *engine.Session
	self    bool
	info    engine.ClientInfo
	flags   string
}

func peerOf(c *engine.Context, s *engine.Session) peer {
	p := peer{session: s, self: s == c.Session, info: s.Info()}
	if p.self {
		p.info.Idle = 0 // it is sending this very command
	}
	if p.info.Addr == "" {
		// A client inside the process has no address, in the words of Redis.
		p.info.Addr, p.info.LocalAddr, p.info.FD = "?:0", "?:0", -1
	}
	p.flags = flagLetters(&p.info, s.Killed())
	return p
}

// flagLetters are the states of a client, in Redis' order.
func flagLetters(i *engine.ClientInfo, killed bool) string {
	letters := make([]byte, 0, 16)
	add := func(letter byte, yes bool) {
		if yes {
			letters = append(letters, letter)
		}
	}
	add('O', i.Monitor)
	add('S', i.Replica)
	add('M', i.Primary)
	add('P', i.Subscriber)
	add('x', i.InMulti)
	add('b', i.Blocked)
	add('d', i.DirtyWatch)
	add('c', i.Closing)
	add('A', killed && !i.Closing)
	add('t', i.Tracking != nil)
	add('R', i.TrackingBroken)
	add('B', i.Tracking != nil && i.Tracking.Broadcast)
	add('U', i.Unix)
	add('r', i.ReadOnly)
	add('e', i.NoEvict)
	add('T', i.NoTouch)
	add('I', i.ImportSource)
	add('N', len(letters) == 0)
	return string(letters)
}

// capabilityLetters is what a client has declared with CLIENT CAPA.
func capabilityLetters(i *engine.ClientInfo) string {
	if i.AcceptsRedirects {
		return "r"
	}
	return ""
}

// Describe is what CLIENT LIST said of a client when info was taken.
func Describe(info engine.ClientInfo, killed bool) string {
	p := peer{info: info, flags: flagLetters(&info, killed)}
	return strings.TrimSuffix(string(p.appendLine(nil)), "\n")
}

// usualLineBytes is room for the line of a client without long names.
const usualLineBytes = 576

// CLIENT INFO
func clientInfo(c *engine.Context) error {
	p := peerOf(c, c.Session)
	return c.Reply.Verbatim("txt", string(p.appendLine(make([]byte, 0, usualLineBytes))))
}

// CLIENT LIST [filter value ...]
func clientList(c *engine.Context) error {
	var selected selection
	if err := selected.parse(c, 2, listing); err != nil {
		return err
	}
	peers := selected.find(c)
	text := make([]byte, 0, len(peers)*usualLineBytes)
	for i := range peers {
		text = peers[i].appendLine(text)
	}
	return c.Reply.Verbatim("txt", string(text))
}

// appendLine appends the fields of Redis 8.8 in its order, then Valkey's capa.
// Fields about what does not exist here keep their place: replies have no buffer of the
// client's own (rbs, rbp, obl), and share no memory with values (omem-shared).
// argv-mem is a large command that is arriving; the arguments of others are part of the input.
func (p *peer) appendLine(to []byte) []byte {
	i := &p.info
	text := func(name, value string) {
		to = append(append(append(append(to, ' '), name...), '='), value...)
	}
	number := func(name string, n int64) {
		to = append(append(append(to, ' '), name...), '=')
		to = strconv.AppendInt(to, n, 10)
	}
	to = append(to, "id="...)
	to = strconv.AppendInt(to, i.ID, 10)
	text("addr", i.Addr)
	text("laddr", i.LocalAddr)
	number("fd", int64(i.FD))
	text("name", i.Name)
	number("age", int64(i.Age/time.Second))
	number("idle", int64(i.Idle/time.Second))
	text("flags", p.flags)
	number("db", int64(i.DB))
	number("sub", int64(i.Channels))
	number("psub", int64(i.Patterns))
	number("ssub", int64(i.ShardChannels))
	number("multi", int64(i.Multi))
	number("watch", int64(i.Watching))
	number("qbuf", i.InputBytes)
	number("qbuf-free", i.InputFree)
	number("argv-mem", i.ArgvBytes)
	number("multi-mem", i.MultiBytes)
	number("rbs", 0)
	number("rbp", 0)
	number("obl", 0)
	queued, events := int64(0), "r"
	if i.OutputBytes > 0 {
		queued, events = 1, "rw"
	}
	number("oll", queued)
	number("omem", i.OutputBytes)
	number("omem-shared", 0)
	number("omem-unshared", i.OutputBytes)
	number("tot-mem", engine.SessionBytes+i.HeldBytes)
	text("events", events)
	command := i.Command
	if command == "" {
		command = "NULL"
	}
	text("cmd", command)
	text("user", i.User)
	number("redir", redirection(i.Tracking))
	number("resp", int64(i.Proto))
	text("lib-name", i.LibName)
	text("lib-ver", i.LibVersion)
	number("io-thread", int64(i.EventLoop))
	number("tot-net-in", int64(i.BytesIn))
	number("tot-net-out", int64(i.BytesOut))
	number("tot-cmds", int64(i.Commands))
	number("read-events", int64(i.Reads))
	number("avg-pipeline-len-sum", int64(i.BatchedCommands))
	number("avg-pipeline-len-cnt", int64(i.Batches))
	text("capa", capabilityLetters(i))
	return append(to, '\n')
}
