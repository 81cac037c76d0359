package datatools

import (
	"cmp"
	"fmt"
	"net"
	"slices"

	"hyperkv/persist/datadir"
)

// An Endpoint is where the user says that the server of a data directory is reached, as from another
// container. What it leaves empty is as the server has announced it in the directory.
type Endpoint struct {
	Host, Port, Socket string
	TLS                bool // at a Port that the server has not announced
}

// reach returns the server of a directory with its addresses at the endpoint. server is nil if the
// directory has none, which is an error if the user has named one.
func (e Endpoint) reach(dir string, server *datadir.Holder) (*datadir.Holder, error) {
	switch {
	case e.Host+e.Port+e.Socket == "":
		return server, nil
	case server == nil:
		return nil, fmt.Errorf("the flags name a server, and none uses %s: a backup runs beside the data directory of its server", dir)
	}
	reached := *server
	if e.Socket != "" {
		reached.Addresses = []datadir.Address{{Network: "unix", Address: e.Socket}}
		return &reached, nil
	}
	reached.Addresses = nil
	firstHost := ""
	for _, a := range server.Addresses {
		host, port, err := net.SplitHostPort(a.Address)
		if a.Network == "unix" || err != nil {
			continue
		}
		firstHost = cmp.Or(firstHost, host)
		if a.Address = net.JoinHostPort(cmp.Or(e.Host, host), port); cmp.Or(e.Port, port) == port && !slices.Contains(reached.Addresses, a) {
			reached.Addresses = append(reached.Addresses, a)
		}
	}
	if reached.Addresses == nil {
		address := net.JoinHostPort(cmp.Or(e.Host, firstHost, "127.0.0.1"), cmp.Or(e.Port, "6379"))
		reached.Addresses = []datadir.Address{{Network: "tcp", Address: address, TLS: e.TLS}}
	}
	return &reached, nil
}
