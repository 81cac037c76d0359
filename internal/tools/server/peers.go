package server

import (
	"crypto/tls"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/tools/migrate"
)

// migratePeers are the connections of MIGRATE to other servers, as the engine sees them.
type migratePeers struct {
	*migrate.Peers
	tls func() *tls.Config // nil without
}

// Dial implements engine.Peers.
func (p migratePeers) Dial(host string, port int, login string, patience time.Duration) (engine.Peer, bool, error) {
	peer, known, err := p.Peers.Dial(host, port, p.tls(), login, patience)
	if err != nil {
		return nil, false, err
	}
	return peer, known, nil
}
