package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/internal/config"
	"hyperkv/internal/shell"
	"hyperkv/internal/tools/remote"
)

// Options say what is examined.
type Options struct {
	// Config is what a server would start with here. It counts while none runs.
	Config *config.Config

	Server remote.Server
	Login  remote.Login
	// Flags reach the server. The commands that advice suggests repeat them.
	Flags []string
	// Named says that the user has named the server, and so expects it to run. NoServer asks none.
	Named, NoServer bool
	// PeerTLS is how TLS is spoken with the peer at an address; if it is nil, as with the server.
	PeerTLS func(address string) (*tls.Config, error)

	// KeysMax is how many keys of each server are measured.
	KeysMax int
	// Timeout bounds all of it. A server may be silent for a fifth of that.
	Timeout time.Duration

	Resolver node.Resolver
	Machine  Machine
}

func (o *Options) patience() time.Duration { return o.Timeout / 5 }

// clusterCommand returns the line that runs "hyperkv cluster" against the server.
func (o *Options) clusterCommand(words ...string) string {
	return "hyperkv cluster " + shell.Join(words...) + shell.More(o.Flags...)
}

// An exam is what is known before the checks begin. Immutable once they do.
type exam struct {
	Options
	// server is nil if none has answered as a HyperKV, and failure then says why, unless none was asked.
	server  *server
	failure error
	// settings are those of the server, or else Config. They are nil if the server does not tell them.
	settings *config.Config
	// process is that of the server, or this one in its place. It is nil if the server is elsewhere.
	process *processFiles
	peers
	// bigKeys are those that a node's check has named. It alone changes, and is safe for concurrent use.
	bigKeys sync.Map
}

// A check has one of two forms: it looks at the exam as a whole, or at each node that has answered.
type check struct {
	name  string
	whole func(context.Context, *exam, *findings)
	each  func(context.Context, *exam, *server, *findings)
}

// checks are in the order in which their findings are shown.
var checks = []check{
	{name: "server", whole: checkServer},
	{name: "limits", whole: onMachine(checkLimits)},
	{name: "connections", each: checkConnections},
	{name: "huge-pages", whole: onMachine(checkHugePages)},
	{name: "swap", whole: onMachine(checkSwap)},
	{name: "overcommit", whole: onMachine(checkOvercommit)},
	{name: "memory", whole: checkMemoryLimit},
	{name: "eviction", each: checkEviction},
	{name: "disk", whole: checkDisk},
	{name: "persistence", each: checkPersistence},
	{name: "clock", whole: checkClock},
	{name: "dns", whole: checkDNS},
	{name: "peers", whole: checkPeers},
	{name: "versions", whole: checkVersions},
	{name: "access", whole: checkAccess},
	{name: "big-keys", each: checkBigKeys},
	{name: "slow-readers", each: checkSlowReaders},
}

// Examine returns within the timeout, with at least one finding of each check. A check that hangs in the system, as on
// a disk that does not answer, is left behind.
func Examine(ctx context.Context, o Options) *Result {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	e := gather(ctx, o)
	var runs []*run
	for _, c := range checks {
		switch {
		case c.whole != nil:
			runs = append(runs, begin(c.name, "", func(f *findings) { c.whole(ctx, e, f) }))
		case e.server == nil:
			runs = append(runs, begin(c.name, "", func(f *findings) { f.add(Skipped, "Needs a server that answers.") }))
		default:
			for _, s := range e.nodes {
				runs = append(runs, begin(c.name, s.node, func(f *findings) { c.each(ctx, e, s, f) }))
			}
		}
	}
	result := newResult(e)
	for _, r := range runs {
		result.add(r.wait(ctx))
	}
	return result
}

// gather asks the server and its peers what the checks share.
func gather(ctx context.Context, o Options) *exam {
	e := &exam{Options: o, settings: o.Config}
	if !o.NoServer {
		e.server, e.failure = e.askServer(ctx, o.Server, o.Login)
	}
	switch {
	case e.server != nil:
		e.settings = e.server.settings
		if e.server.nearby {
			e.process = o.Machine.processOf(e.server)
		}
		e.peers = e.askPeers(ctx)
	case e.beforeStart():
		e.process = o.Machine.ownProcess()
	default:
		e.settings = nil // there is no telling whether the configuration is that server's
	}
	return e
}

// beforeStart says that no server runs, and none was expected to.
func (e *exam) beforeStart() bool {
	absent := errors.Is(e.failure, syscall.ECONNREFUSED) || errors.Is(e.failure, syscall.ENOENT)
	return e.NoServer || absent && !e.Named
}

// A run is a check on its goroutine, which owns found until done is closed.
type run struct {
	check, node string
	found       findings
	done        chan struct{}
}

func begin(check, node string, look func(*findings)) *run {
	r := &run{check: check, node: node, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		look(&r.found)
	}()
	return r
}

// wait returns what was found, or that the time was over before.
func (r *run) wait(ctx context.Context) []*Finding {
	select {
	case <-r.done:
	case <-ctx.Done():
	}
	var f findings
	select {
	case <-r.done:
		f.all = slices.Clone(r.found.all)
	default:
		f.add(Warning, "This check timed out.").advise("Try again with a longer --timeout. If that does not help, the resource being checked is hung.")
	}
	for _, found := range f.all {
		found.Check, found.Node = r.check, r.node
	}
	return f.all
}
