package engine

import (
	"cmp"
	"time"

	"hyperkv/engine/internal/tenantshare"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/clock"
)

// Scripting is what the family of scripts and functions keeps, for those who show it or
// keep it beyond the process. Safe for concurrent use.
type Scripting interface {
	ScriptStats() ScriptStats
	// LibrarySources are the libraries of functions, which belong to the dataset. AddLibrary adds
	// one, in the place of one with the same name, and ClearLibraries removes all; they are called
	// while a dataset is loaded. The source of a tenant's library ends in a comment that names its owners.
	LibrarySources() [][]byte
	AddLibrary(source []byte) error
	ClearLibraries()
	// Libraries are the sources by name, and RemoveLibrary removes one.
	Libraries() map[string]string
	RemoveLibrary(name string)
	// Disown takes their libraries from some owners, and returns the names of those. The operator gets a library that has no other owner.
	Disown(owners []string) (names []string)
	// Source finds a script by its SHA1. Remember keeps one as EVAL does, at the cost of a share, unless it is known not to
	// compile. It never takes long.
	Source(sha []byte) (source string, known bool)
	Remember(share tenantshare.Share, source []byte)
	// Load keeps a script as SCRIPT LOAD does. It may take long, unless the script is in the cache.
	Load(source string) error
	// Flush removes all scripts but those that keep names by their SHA1.
	Flush(keep func(sha string) bool)
}

// ScriptStats is how much there is of scripts and functions.
type ScriptStats struct {
	Scripts, Libraries, Functions int
	ScriptBytes, FunctionBytes    int
	Evicted                       uint64 // scripts
}

// Scripting is nil where there are no scripts.
func (e *Engine) Scripting() Scripting {
	s, _ := e.states["scripting"].(Scripting)
	return s
}

// A tenant's share of the script cache is one scriptShareParts of its maxmemory, or scriptShareBytesMin if that is more.
const (
	scriptShareParts    = 4
	scriptShareBytesMin = 1 << 20
)

// ScriptShare is the share of the script cache for which the client's scripts count. Safe for concurrent use.
func ScriptShare(s *Session) (share tenantshare.Share) {
	if tried := s.engine.tenants.triedShare.Load(); tried != nil {
		return *tried
	}
	if payer := s.memory.payer(); payer != nil {
		terms := payer.terms.Load()
		share = tenantshare.Share{Tenant: terms.who, Bytes: int(max(terms.MemoryBytes/scriptShareParts, scriptShareBytesMin)), CompileBytes: payer.allowance()}
	}
	// A node that forwards EVALSHA sends a source which its client may not know.
	if account := s.Account(); account != nil && account.User().Confined() && !s.info.deputy.Load() {
		share.Owner = tenantshare.OwnerOf(account.Name())
	}
	return share
}

// RememberScript is Scripting.Remember for a script of the client.
func RememberScript(s *Session, source []byte) {
	s.engine.Scripting().Remember(ScriptShare(s), source)
}

// RunningScript is a script that takes long.
type RunningScript struct {
	Args [][]byte
	Took time.Duration
}

// LongScript is the script that others wait for, or else the function that has run longest off its event loop; nil if there is
// neither.
func (e *Engine) LongScript() (running *RunningScript, isFunction bool) { return e.LongScriptOf(nil) }

// LongScriptOf is LongScript among the scripts of one user, or with nil of all.
func (e *Engine) LongScriptOf(user *users.User) (running *RunningScript, isFunction bool) {
	l := &e.scripts
	l.mu.Lock()
	defer l.mu.Unlock()
	for t := range l.away {
		sent, function := t.sent.Load(), t.runs(scriptFunction)
		if sent == nil || !t.busy && !function {
			continue
		}
		if account := t.session.Account(); user != nil && (account == nil || account.Name() != user.Name()) {
			continue
		}
		script := &RunningScript{Args: *sent, Took: time.Duration(clock.TakeStamp().Since(t.began))}
		if t.busy {
			return script, function
		}
		if running == nil || script.Took > running.Took {
			running = script
		}
	}
	return running, running != nil
}

const ownersUnsaved = "a deleted user has lost its function libraries, but only the next snapshot saves that"

// endOwnership takes their function libraries from users that are deleted, so that a later user of the same name does not get them.
// Libraries belong to the dataset, so a replica leaves that to its primary, and a node to the Scratch that has tried the command.
func (e *Engine) endOwnership(deleted []*users.Account) {
	if len(deleted) == 0 || e.Scripting() == nil || e.followsPrimary() || e.cluster != nil && !e.tenants.triesCommand.Load() {
		return
	}
	var owners []string
	for _, account := range deleted {
		owners = append(owners, tenantshare.OwnerOf(account.Name()))
	}
	names := e.Scripting().Disown(owners)
	if len(names) == 0 || e.cluster != nil {
		return
	}
	// The ACL command is no write, and may run inside EXEC. So a client of its own tells the AOF and the replicas.
	client, err := e.NewClient()
	if err != nil {
		e.Log.Warn(ownersUnsaved, "err", err)
		return
	}
	end := func() { _ = client.Close() } // it cannot fail
	if !e.Background(func() { defer end(); e.reloadLibraries(client, names) }, end) {
		end()
	}
}

func (e *Engine) reloadLibraries(client *Client, names []string) {
	for _, name := range names {
		source, exists := e.Scripting().Libraries()[name]
		if !exists {
			continue
		}
		reply, err := client.Do("FUNCTION", "LOAD", "REPLACE", source)
		if err = cmp.Or(err, reply.Err()); err != nil {
			e.Log.Warn(ownersUnsaved, "library", name, "err", err)
		}
	}
}
