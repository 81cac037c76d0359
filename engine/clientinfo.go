package engine

import "time"

// A ClientInfo is one client as CLIENT LIST describes it.
type ClientInfo struct {
	ID                        int64
	Addr, LocalAddr           string
	FD                        int
	Name, LibName, LibVersion string
	User                      string
	Age, Idle                 time.Duration
	DB, Proto                 int
	Multi                     int // queued commands, -1 outside MULTI
	Watching                  int
	Channels, Patterns        int // that it subscribes to
	ShardChannels             int
	InputBytes, InputFree     int64
	OutputBytes               int64
	ArgvBytes                 int64 // of a large command that is arriving
	MultiBytes                int64 // of what is queued
	HeldBytes                 int64 // all that the client occupies, queued commands and unread replies with it
	BytesIn, BytesOut         uint64
	Commands                  uint64
	Command                   string // full name of the last command, "" before the first
	Blocked, Monitor, Closing bool
	NoEvict, NoTouch, Unix    bool
	Replica, Primary          bool
	Subscriber                bool
	Tracking                  *TrackingOptions // nil if it does not
	TrackingBroken            bool             // the client is gone that is told instead
	DirtyWatch, InMulti       bool

	ReadOnly         bool // it has sent READONLY
	AcceptsRedirects bool // it has sent CLIENT CAPA redirect
	ImportSource     bool // it has sent CLIENT IMPORT-SOURCE ON
	EventLoop        int  // the index of the loop that serves it; 0 inside the process
	// Reads is how often input has arrived. Batches is how often that input had complete commands, and BatchedCommands how many.
	Reads, Batches, BatchedCommands uint64
}

// Info describes the client. Safe for concurrent use.
func (s *Session) Info() ClientInfo {
	i := &s.info
	flags := i.flags.Load()
	now := time.Now()
	info := ClientInfo{
		ID: i.id, Addr: i.conn.RemoteAddr, LocalAddr: i.conn.LocalAddr, FD: int(i.fd.Load()),
		Name: *i.name.Load(), LibName: *i.libName.Load(), LibVersion: *i.libVersion.Load(),
		User: s.UserName(),
		Age:  now.Sub(i.created), Idle: max(0, time.Duration(quietMillis()-i.lastActive.Load())*time.Millisecond),
		DB: int(i.db.Load()), Proto: int(i.proto.Load()), Multi: int(i.multi.Load()),
		InputBytes: i.inputBytes.Load(), InputFree: i.inputFree.Load(), OutputBytes: i.outputBytes.Load(),
		ArgvBytes: s.memory.rooms[roomLarge].Load(), MultiBytes: i.multiBytes.Load(), HeldBytes: s.memory.held(),
		BytesIn: i.bytesIn.Load(), BytesOut: i.bytesOut.Load(), Commands: i.commands.Load(),
		Blocked: flags&flagBlocked != 0, Monitor: flags&flagMonitor != 0, Closing: flags&flagCloseAfterReply != 0,
		NoEvict: flags&flagNoEvict != 0, NoTouch: flags&flagNoTouch != 0, Unix: flags&flagUnix != 0,
		InMulti: flags&flagMulti != 0, Subscriber: flags&flagSubscriber != 0,
		Channels: int(i.subscriptions[PlainChannel].Load()), Patterns: int(i.subscriptions[Pattern].Load()),
		ShardChannels: int(i.subscriptions[ShardChannel].Load()),
		Replica:       flags&flagReplica != 0, Primary: flags&flagPrimary != 0,
		ReadOnly: flags&flagReadOnly != 0, AcceptsRedirects: flags&flagRedirect != 0, ImportSource: flags&flagImportSource != 0,
		EventLoop: max(s.destination.Load().index, 0),
		Reads:     i.reads.Load(), Batches: i.batches.Load(), BatchedCommands: i.batchedCommands.Load(),
	}
	info.Tracking, info.TrackingBroken = s.Tracking()
	if w := i.watch.Load(); w != nil {
		info.Watching, info.DirtyWatch = w.Keys(), w.Dirty()
	}
	if c := i.command.Load(); c != nil {
		info.Command = c.fullName
	}
	return info
}
