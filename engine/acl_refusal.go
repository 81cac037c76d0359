package engine

import (
	"strings"
	"sync"
	"time"

	"hyperkv/engine/internal/users"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A Refusal is why a user may not run a command.
type Refusal struct {
	// Why is what ACL LOG says. It is users.Allowed for what does not belong there.
	Why users.Reason
	// Object is the command, the key or the channel that it is about.
	Object string
	User   string
	// reply is what the client is told.
	reply resp.Error
}

// Error is the reply to the client.
func (r *Refusal) Error() string { return string(r.reply) }

// Verbose is the same for an operator, who may know which key or channel it is.
func (r *Refusal) Verbose() string {
	switch r.Why {
	case users.NoKey:
		return "User " + r.User + " has no permissions to access the '" + r.Object + "' key"
	case users.NoChannel:
		return "User " + r.User + " has no permissions to access the '" + r.Object + "' channel"
	case users.NoDatabase:
		return "User " + r.User + " has no permissions to access database " + r.Object
	}
	return strings.TrimPrefix(string(r.reply), "NOPERM ")
}

// MayRun is MayRunIn without a selected database: only the databases that the arguments name are checked.
func (e *Engine) MayRun(account *users.Account, c *Command, args [][]byte) *Refusal {
	return e.MayRunIn(account, noDatabase, c, args)
}

// MayRunIn says whether a user who has selected a database may run a command with these arguments, the name first; nil if so. It
// is what every command has to be asked about that runs for a client, whoever runs it; one that is
// refused is told to Refusals.Add as well. A user of nil may do everything.
func (e *Engine) MayRunIn(account *users.Account, db int, c *Command, args [][]byte) *Refusal {
	if account == nil {
		return nil
	}
	u := account.User()
	if u.Everything() {
		return nil
	}
	var room [4]users.Key
	ruled := c.Ruled()
	q := users.Request{Command: ruled.id, Free: c.Is(NoAuth), Args: args, Channels: c.channels(args)}
	if u.NeedsKeys() {
		q.Keys = c.keysFor(args, room[:0])
	}
	var databases [3]users.Database
	if u.HasDatabaseRules() {
		q.Databases, q.EveryDatabase = e.databasesFor(c, db, args, databases[:0]), ruled.Databases.Every
	}
	why, at := u.Judge(&q)
	if ruled.Databases.Common && why == users.Allowed && e.withholdsCommon(u, ruled.fullName) {
		why = users.NoCommand
	}
	r := &Refusal{Why: why, User: account.Name()}
	switch why {
	case users.Allowed:
		if c.Beyond == nil {
			return nil
		}
		beyond := c.Beyond(args)
		if beyond == "" || u.ReadsAnyKey(&q) {
			return nil
		}
		r.reply = beyond
	case users.NoCommand:
		r.Object = ruled.fullName
		r.reply = resp.Error("NOPERM User " + r.User + " has no permissions to run the '" + ruled.fullName + "' command")
	case users.NoKey:
		r.Object = string(args[at])
		r.reply = "NOPERM No permissions to access a key"
	case users.NoDatabase:
		if r.Object, _, _ = strings.Cut(c.fullName, "|"); at > 0 {
			r.Object = string(args[at])
		}
		r.reply = "NOPERM No permissions to access database"
	default:
		r.Object = string(args[at])
		r.reply = "NOPERM No permissions to access a channel"
	}
	return r
}

// keysFor appends the keys among args, and what a user needs to be allowed to do with them. What
// has no keys because it is wrong, the body of the command will refuse.
func (c *Command) keysFor(args [][]byte, to []users.Key) []users.Key {
	if c.routesByOtherThanKeys() {
		return to
	}
	if c.simpleKey > 0 && c.Access == nil && c.simpleKey < len(args) {
		return append(to, users.Key{At: c.simpleKey, Access: c.permission})
	}
	uses, _ := c.KeyUses(args)
	for _, use := range uses {
		to = append(to, users.Key{At: use.At, Access: permission(use.Access)})
	}
	return to
}

// permits is MayRunIn for a command that the client of the session has sent, in a place.
func (s *Session) permits(db int, c *Command, args [][]byte, where Place) *Refusal {
	r := s.engine.MayRunIn(s.info.account.Load(), db, c, args)
	if r != nil {
		s.engine.Refusals.Add(s, r, where)
	}
	return r
}

// Place is where a command was refused, as ACL LOG names it.
type Place string

const (
	AtTop    Place = "toplevel"
	InMulti  Place = "multi"
	InScript Place = "lua"
)

// stillPermitted is the reply of EXEC to a command that was queued, and that the user may not run
// any more; nil if he may.
func stillPermitted(s *Session, c *Command, args [][]byte) error {
	r := s.permits(s.db, c, args, InMulti)
	if r == nil {
		return nil
	}
	why := "no permission to access one of the channels used as arguments"
	switch r.Why {
	case users.Allowed:
		return r.reply
	case users.NoCommand:
		why = "no permission to execute the command or subcommand"
	case users.NoKey:
		why = "no permission to touch the specified keys"
	case users.NoDatabase:
		why = "no permission to access the database"
	}
	return resp.Error("NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
		"This command is no longer allowed for the following reason: " + why)
}

// whilePermitted is the body of a command that has waited: meanwhile the user may have lost the
// permission for it. It may run on any goroutine.
func whilePermitted(s *Session, c *Command) shard.Handler {
	return func(call *shard.Call) error {
		if r := s.permits(call.DB.Number, c, call.Args, AtTop); r != nil {
			return shard.Rejected{Reply: r.reply}
		}
		return c.Run(call)
	}
}

// A RefusalEntry is an entry of ACL LOG: what was refused, as often as it was within a minute.
type RefusalEntry struct {
	ID     int64
	Count  int64
	Why    users.Reason
	Where  Place
	Object string
	User   string
	// Client is who was refused last.
	Client  ClientInfo
	Killed  bool
	Created time.Time
	Updated time.Time
}

// Refusals keeps what was refused of late. Safe for concurrent use.
type Refusals struct {
	mu      sync.Mutex
	entries []*RefusalEntry // newest first
	nextID  int64
}

const (
	// refusalsAlike is for how long the same counts as one entry, and refusalsSought is among how
	// many of the newest it is looked for.
	refusalsAlike  = time.Minute
	refusalsSought = 10
	// refusedBytesMax is how much of a key, or of a name, an entry keeps.
	refusedBytesMax = 4 << 10
)

// Add notes that a client was refused.
func (l *Refusals) Add(s *Session, r *Refusal, where Place) {
	e := s.engine
	switch r.Why {
	case users.Allowed:
		return
	case users.NoLogin:
		e.Totals.AuthFailures.Add(1)
	case users.NoCertificateUser:
		e.Totals.CertificatesDenied.Add(1)
	case users.NoCommand:
		e.Totals.CommandsDenied.Add(1)
	case users.NoKey:
		e.Totals.KeysDenied.Add(1)
	case users.NoChannel:
		e.Totals.ChannelsDenied.Add(1)
	case users.NoDatabase:
		e.Totals.DatabasesDenied.Add(1)
	}
	now := e.clock.Now()
	entry := &RefusalEntry{
		Count: 1, Why: r.Why, Where: where, Object: clipped(r.Object), User: clipped(r.User),
		Client: s.Info(), Killed: s.Killed(), Created: now, Updated: now,
	}
	client := &entry.Client // which the entry outlives
	client.Name, client.LibName, client.LibVersion = clipped(client.Name), clipped(client.LibName), clipped(client.LibVersion)
	if client.Tracking != nil {
		options := *client.Tracking
		options.Prefixes = nil
		client.Tracking = &options
	}
	max := e.Params.Int("acllog-max-len")
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, old := range l.entries[:min(len(l.entries), refusalsSought)] {
		if old.Why == entry.Why && old.Where == where && old.Object == entry.Object && old.User == entry.User &&
			now.Sub(old.Updated) <= refusalsAlike {
			merged := *entry
			merged.ID, merged.Created, merged.Count = old.ID, old.Created, old.Count+1
			copy(l.entries[1:i+1], l.entries[:i])
			l.entries[0] = &merged
			return
		}
	}
	entry.ID = l.nextID
	l.nextID++
	l.entries = append([]*RefusalEntry{entry}, l.entries...)
	if int64(len(l.entries)) > max {
		l.entries = l.entries[:max]
	}
}

func clipped(text string) string { return strings.Clone(text[:min(len(text), refusedBytesMax)]) }

// Latest returns up to n entries, the newest first. They never change.
func (l *Refusals) Latest(n int) []*RefusalEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]*RefusalEntry(nil), l.entries[:min(n, len(l.entries))]...)
}

// Reset forgets all entries.
func (l *Refusals) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = nil
}
