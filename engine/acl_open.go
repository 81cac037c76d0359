package engine

import (
	"slices"
	"sync"

	"hyperkv/engine/internal/users"
	"hyperkv/internal/config"
)

// restrictedUsers are the enabled users that are confined or have limits, but for the default user. Safe for concurrent use.
type restrictedUsers struct {
	mu       sync.Mutex
	accounts map[*users.Account]struct{}
	warned   bool // since the default user was last found locked
}

// review takes in users that may have changed, or are deleted.
func (r *restrictedUsers) review(accounts []*users.Account) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.accounts == nil {
		r.accounts = map[*users.Account]struct{}{}
	}
	for _, account := range accounts {
		if u := account.User(); u.Enabled() && u.Name() != users.DefaultName && (u.Confined() || u.Limits() != users.Limits{}) {
			r.accounts[account] = struct{}{}
		} else {
			delete(r.accounts, account)
		}
	}
}

// DefaultBypassesTenants reports whether some users are confined or have limits, while anybody can reach keys or settings as the
// default user.
func (a *Accounts) DefaultBypassesTenants() bool {
	a.restricted.mu.Lock()
	defer a.restricted.mu.Unlock()
	return a.defaultBypassesTenants()
}

// defaultBypassesTenants is called under the lock of the restricted users.
func (a *Accounts) defaultBypassesTenants() bool {
	if len(a.restricted.accounts) == 0 || !a.Free() {
		return false
	}
	u := a.Default().User()
	return slices.ContainsFunc(a.engine.Table.all, func(c *Command) bool { return (c.usesDatabase || c.Is(Admin)) && u.AllowsCommand(c.Ruled().id) })
}

// warnOfOpenDefault warns each time that DefaultBypassesTenants becomes true.
func (a *Accounts) warnOfOpenDefault() {
	a.restricted.mu.Lock()
	defer a.restricted.mu.Unlock()
	open := a.defaultBypassesTenants()
	if open && !a.restricted.warned {
		a.engine.Log.Warn(config.OpenDefaultWarning + ": " + config.OpenDefaultRemedy)
	}
	a.restricted.warned = open
}

// BypassedBy reports whether a client without a password may not do everything, while the port for nodes or for sites asks for no
// secret. That port then admits no newcomer.
func (a *Accounts) BypassedBy(port config.PeerPort) bool {
	e := a.engine
	return port.TakesAnybody(e.config) && (!a.Free() || !a.Default().User().Everything() || e.config.RefusesRemoteClients(e.Params))
}

// FullAccessPassword returns requirepass if a client that knows it may do everything, and otherwise "".
func (a *Accounts) FullAccessPassword() string {
	password, u := a.engine.Params.String("requirepass"), a.Default().User()
	if u.Everything() && u.Accepts([]byte(password)) {
		return password
	}
	return ""
}

// warnOfPeerPorts warns once: at the start, or when users arrive from a command or from the cluster.
func (a *Accounts) warnOfPeerPorts() {
	nodes, sites := a.BypassedBy(config.NodePort), a.BypassedBy(config.SitePort)
	if !nodes && !sites || a.warned.Swap(true) {
		return
	}
	if nodes {
		a.engine.Log.Warn(config.NodePort.Warning() + ": " + config.NodePort.Remedy())
	}
	if sites {
		a.engine.Log.Warn(config.SitePort.Warning() + ": " + config.SitePort.Remedy())
	}
}
