package engine

import "hyperkv/internal/config"

// BypassedBy reports whether users limit what clients may do, while the port for nodes or for sites takes anybody.
func (a *Accounts) BypassedBy(port config.PeerPort) bool {
	return port.TakesAnybody(a.engine.config) && (!a.Free() || !a.Default().User().Everything() || a.Count() > 1)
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
