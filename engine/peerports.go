package engine

import "hyperkv/internal/config"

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
