package engine

import (
	"fmt"
	"io"
	"strings"
	"time"

	"hyperkv/resp"
	"hyperkv/shard"
)

// Storage is a backend as the engine knows it. Safe for concurrent use.
type Storage interface {
	shard.Backend
	Status() StorageStatus
	// DemoteAll takes a checkpoint, and leaves on disk all that can be.
	DemoteAll() error
}

// StorageStatus is how a backend is.
type StorageStatus struct {
	Name  string
	Facts []Fact
}

// BackendFails is the reply to writes while a backend cannot be written.
func BackendFails(err error) resp.Error {
	return resp.Error("MISCONF The storage backend cannot be written: " + err.Error())
}

// SetStorageOutage refuses writes from this moment on, until it is called with nil. A write that was let in after its
// prefetch has failed could miss a value halfway through its changes, which ends the process.
func (e *Engine) SetStorageOutage(cause error) {
	var refusal *resp.Error
	if cause != nil {
		refusal = new(BackendFails(cause))
	}
	e.storageOutage.Store(refusal)
}

// writeRefusal is why a write is refused, nil as a rule. grows says that it may need more room.
func (e *Engine) writeRefusal(grows bool) *resp.Error {
	if refusal := e.storageOutage.Load(); refusal != nil {
		return refusal
	}
	if refusal := e.siteRefusal.Load(); refusal != nil {
		return refusal
	}
	if refusal := e.writesRefused.Load(); refusal != nil || !grows {
		return refusal
	}
	return e.growthRefused.Load()
}

// SetStorage gives an engine without keys a backend.
func (e *Engine) SetStorage(s Storage) {
	e.Shards.NewExclusive().Run(false, func(c *shard.Call) { c.SetBackend(s) })
	e.setLimit(e.Params.String)
}

// IsDiskCache reports whether the engine has a backend from which keys are evicted, if the eviction policy names any.
func (e *Engine) IsDiskCache() bool {
	return e.hasBackend() && e.Params.String("storage_when_full") == "evict"
}

// IsCache reports whether the settings have keys evicted. With a backend a policy alone does not: it only chooses what is demoted.
func (e *Engine) IsCache() bool { return e.eviction.isCache.Load() }

// Storage is nil if all values are in memory.
func (e *Engine) Storage() Storage {
	s, _ := e.Shards.Backend().(Storage)
	return s
}

func (e *Engine) writeStorageMetrics(w io.Writer) {
	if s := e.Storage(); s != nil {
		for _, f := range s.Status().Facts {
			fmt.Fprintln(w, IntroduceMetric(w, "storage_"+f.Name, f.Help), f.Value)
		}
	}
}

// grownKeyOf finds Command.grownKey in the specifications of a command's keys.
func grownKeyOf(c *Command) int {
	if !c.Is(DenyOOM) || c.Is(Shallow) || c.Run == nil {
		return 0
	}
	for _, k := range c.Keys {
		adds := strings.HasPrefix(k.Access, "RW") && (strings.Contains(k.Access, "insert") || strings.Contains(k.Access, "update"))
		if adds && k.Keyword == "" && !k.Counted && !k.Unknown && k.First < max(c.Arity, -c.Arity) {
			return k.First
		}
	}
	return 0
}

// Sites are the other sites of a server that is one. Safe for concurrent use; no method blocks.
type Sites interface {
	Status() SiteStatus
	// Pause ends all links with a site and refuses new ones, or lets them be made again.
	Pause(site int, paused bool) error
}

// SiteStatus is how a site was a moment ago, as far as this server has its shards.
type SiteStatus struct {
	Site  int
	Facts []Fact
	Peers []PeerStatus
}

// A Fact is a number for INFO and metrics. It only grows if its name ends with _total.
type Fact struct {
	Name, Help string
	Value      int64
}

// PeerStatus is how another site is.
type PeerStatus struct {
	Site int
	// State is connected, connecting, paused, no-room, full, left-behind or unknown, and Trouble why the last link has ended or
	// could not be made.
	State, Trouble string
	Facts          []Fact
}

// SetSites says which there are.
func (e *Engine) SetSites(s Sites) { e.sites.Store(&s) }

// Sites are nil for a server that is no site.
func (e *Engine) Sites() Sites {
	if s := e.sites.Load(); s != nil {
		return *s
	}
	return nil
}

// RefuseWritesOfSite refuses the writes of clients, which would reach no other site, until it is called with nil.
func (e *Engine) RefuseWritesOfSite(why error) {
	var refusal *resp.Error
	if why != nil {
		refusal = new(resp.Error("MISCONF " + why.Error()))
	}
	e.siteRefusal.Store(refusal)
}

// Peers are the servers to which MIGRATE moves keys. Safe for concurrent use.
type Peers interface {
	// Errand runs f, which may Dial and use shards: the server does not end before f has returned.
	// When it is about to, it closes ending, and every connection. After that there is only an error.
	Errand(f func(ending <-chan struct{}) error) error
	// Dial connects to a server. A connection that was left to the peers by who used the same
	// login may be taken again: known says so, and that it may have been closed meanwhile.
	// Nothing on it may take longer than patience.
	Dial(host string, port int, login string, patience time.Duration) (p Peer, known bool, err error)
	// Kept is how many connections nobody uses at present.
	Kept() int
}

// A Peer is a connection to another server. It belongs to one goroutine.
type Peer interface {
	// Send sends a command, at the latest with the next Receive.
	Send(args ...[]byte) error
	// Receive returns the next reply, which must be a short one: its line, the first byte of
	// which says what it is. It is borrowed until the next.
	Receive() (line []byte, err error)
	// Done gives the connection back, for others to use if there is nothing left on it.
	Done(reusable bool)
}

// SetPeers says how other servers are reached.
func (e *Engine) SetPeers(p Peers) { e.peers.Store(&p) }

// Peers is how other servers are reached, nil if there is no way.
func (e *Engine) Peers() Peers {
	if p := e.peers.Load(); p != nil {
		return *p
	}
	return nil
}

// Certificates are those that TLS is spoken with, as INFO shows them.
type Certificates struct {
	Server Certificate // shown to clients
	Client Certificate // shown to other servers
	CA     Certificate // the first of those that sign the others'
	// RenewalRefused says why the files that are on disk now are not in force. It is empty if they are.
	RenewalRefused string
}

// A Certificate is known by its number. The zero value is none.
type Certificate struct {
	Serial  string // in hexadecimal digits
	Expires time.Time
}

// SetCertificates says where they are to be asked for. f is called by any goroutine.
func (e *Engine) SetCertificates(f func() Certificates) { e.certificates.Store(&f) }

// Certificates are those in force.
func (e *Engine) Certificates() (c Certificates) {
	if f := e.certificates.Load(); f != nil {
		c = (*f)()
	}
	return c
}
