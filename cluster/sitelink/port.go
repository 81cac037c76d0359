package sitelink

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"hyperkv/cluster/peer"
)

// Options describe a site.
type Options struct {
	Site     int
	Password string
	// PreviousPassword, if set, is accepted too, and is tried with a site that refuses the Password.
	PreviousPassword string
	// Lock is that of peer.Options.
	Lock func() *Lock
	// ClientTLS and ServerTLS are how it is spoken at present; nil for not at all.
	ClientTLS, ServerTLS func() *tls.Config
	// Source, if set, is the local address of new connections.
	Source func() net.Addr
	// Beat is what is said first, and then every second. Any goroutine calls it.
	Beat func() []byte
	// Instance, if set, tells this server from another with the same Site. Any goroutine calls it.
	Instance func() string
}

// Lock and Identity are those of the handshake.
type (
	Lock     = peer.Lock
	Identity = peer.Identity
)

// protocol stands where nodes have the name of their cluster, so that neither takes the other's port for its own.
const protocol = "sites, version 1"

const idPrefix = "site "

func (o *Options) peer() peer.Options {
	options := peer.Options{ID: idPrefix + strconv.Itoa(o.Site), Cluster: protocol, Password: o.Password, PreviousPassword: o.PreviousPassword, Lock: o.Lock}
	if o.Instance != nil {
		options.Instance = o.Instance()
	}
	return options
}

// Dial connects to a site at an address.
func (o *Options) Dial(ctx context.Context, site int, address string) (*Conn, error) {
	dialer := new(net.Dialer)
	if o.Source != nil {
		dialer.LocalAddr = o.Source()
	}
	dial := dialer.DialContext
	if o.ClientTLS != nil {
		dial = (&tls.Dialer{NetDialer: dialer, Config: o.ClientTLS()}).DialContext
	}
	var dialErr error
	stopWatching := func() bool { return false }
	raw, callee, err := peer.DialCallee(func() (raw net.Conn, _ error) {
		dialing, cancel := context.WithTimeout(ctx, dialPatience)
		defer cancel()
		stopWatching()
		if raw, dialErr = dial(dialing, "tcp", address); dialErr == nil {
			stopWatching = context.AfterFunc(ctx, func() { _ = raw.Close() })
		}
		return raw, dialErr
	}, o.peer(), idPrefix+strconv.Itoa(site))
	if stopWatching(); dialErr != nil {
		return nil, dialErr
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", address, inOurWords(err))
	}
	return newConn(raw, site, callee.Instance, o.Beat), nil
}

// Admit makes a Conn of a connection that was accepted, or closes that.
func (o *Options) Admit(ctx context.Context, raw net.Conn) (*Conn, error) {
	if o.ServerTLS != nil {
		c := o.ServerTLS().Clone()
		c.ClientAuth, c.SessionTicketsDisabled = tls.RequireAndVerifyClientCert, true
		raw = tls.Server(raw, c)
	}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	caller, err := peer.IdentifyCaller(raw, o.peer())
	site, _ := strconv.ParseUint(strings.TrimPrefix(caller.ID, idPrefix), 10, 8)
	if err == nil && (site == 0 || int(site) == o.Site) {
		err = fmt.Errorf("%.64q is no other site", caller.ID)
	}
	if err != nil {
		_ = raw.Close()
		return nil, inOurWords(err)
	}
	return newConn(raw, int(site), caller.Instance, o.Beat), nil
}

var ourWords = strings.NewReplacer("no node of a HyperKV cluster", "no site_port of a HyperKV", "the nodes have different passwords", "the sites have different passwords (site_password)",
	`node "site `, `"site `, "two nodes have the ID", "two servers are")

// inOurWords is an error of the handshake, which speaks of nodes.
func inOurWords(err error) error {
	if errors.As(err, new(peer.ClientPortError)) {
		return errors.New("the other end is no site_port of a HyperKV: check the port: this one is for clients, and site_port is port + 100 unless it is set")
	}
	return errors.New(ourWords.Replace(err.Error()))
}
