package engine

import (
	"unsafe"

	"hyperkv/shard"
)

// What clients have sent and what has not run yet, or is not read yet, is memory like the
// dataset: it counts towards max_memory, and INFO and CLIENT LIST tell it. Each client
// publishes what it holds, by kind, and the sum over all is kept.
type room uint8

const (
	roomInput         room = iota // the input buffer, as large as it is
	roomLarge                     // a large command that is arriving, or waits
	roomMulti                     // what MULTI has queued
	roomWork                      // commands on their way to busy shards, or waiting for keys
	roomOutput                    // replies that are not read
	roomWatch                     // watched keys
	roomSubscriptions             // channels and patterns
	roomNames                     // the client's name and library, if they are long
	roomTracking                  // the prefixes of CLIENT TRACKING
	rooms
)

const (
	// argRoom, commandRoom and watchRoom are what an argument, a queued command and a
	// watched key occupy besides their bytes.
	argRoom     = 24
	commandRoom = 64
	watchRoom   = shard.WatchedKeyBytes
	// workRoomMin is the least work that is counted: a client may have no more than
	// pipelineMax pieces of it under way.
	workRoomMin = 4 << 10
	// SessionBytes is what a client costs besides its buffers.
	SessionBytes = int64(unsafe.Sizeof(Session{}))
)

// occupy publishes how much of a kind the session holds now. By its loop, or by the
// transaction that it waits for.
func (s *Session) occupy(r room, bytes int) {
	held := &s.info.rooms[r]
	if now := int64(bytes); held.Load() != now {
		more := now - held.Swap(now)
		s.engine.clients.bytes.Add(more)
		if more <= -workBytes {
			s.engine.clients.released.Add(uint64(-more))
		}
		s.limitClients()
	}
}

// namesFreeBytes is how long the names of a client may be together before they count.
const namesFreeBytes = 1 << 10

// countNames publishes what the names of the client occupy.
func (s *Session) countNames() {
	i := &s.info
	s.occupy(roomNames, max(len(*i.name.Load())+len(*i.libName.Load())+len(*i.libVersion.Load())-namesFreeBytes, 0))
}

// workBytes is how much memory that clients have given up counts as one command's work.
const workBytes = 64 << 10

// Work is how much the server has done, for whoever wants to know when it has come to rest:
// commands that have run, and memory that clients have left to the collector.
func (e *Engine) Work() uint64 { return e.Activity() + e.clients.released.Load()/workBytes }

// engage counts work that leaves the loop, until completed sees it again.
func (s *Session) engage(p *pending, bytes int) {
	if bytes >= workRoomMin {
		p.room = int64(bytes)
		s.info.rooms[roomWork].Add(p.room)
		s.engine.clients.bytes.Add(p.room)
		s.limitClients()
	}
}

// disengage says that the work is back.
func (s *Session) disengage(p *pending) {
	if p.room != 0 {
		s.info.rooms[roomWork].Add(-p.room)
		s.engine.clients.bytes.Add(-p.room)
		p.room = 0
		s.limitClients()
	}
}

// argsRoom is what a copy of a command's arguments occupies.
func argsRoom(args [][]byte) int {
	n := argRoom * len(args)
	for _, arg := range args {
		n += len(arg)
	}
	return n
}

// held is what the client occupies, all in all.
func (i *sessionInfo) held() (n int64) {
	for r := range i.rooms {
		n += i.rooms[r].Load()
	}
	return n
}

// memory is what counts towards max_memory: the dataset and otherBytes.
func (e *Engine) memory() int64 { return e.Shards.Used() }

// otherBytes is shard.Hooks.OtherBytes.
func (e *Engine) otherBytes() int64 { return e.heldBytes() + e.countedOverhead() }

// heldBytes is what clients occupy with what they hold, and the sources of scripts and functions.
func (e *Engine) heldBytes() int64 {
	return e.clients.bytes.Load() + e.clients.count.Load()*SessionBytes + e.SourceBytes.Load()
}
