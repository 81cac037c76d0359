package replicated

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"

	"hyperkv/cluster/peer"
	"hyperkv/internal/config"
	"hyperkv/internal/rawconn"
)

// listen opens the port for other nodes.
func (d *Dataset) listen() error {
	if d.o.Params.String("cluster_password_previous") != "" {
		d.log.Warn("cluster_password_previous is accepted too: remove it once all nodes have the new password")
	}
	passwordOptional, tlsOptional := d.o.Config.Securing()
	if passwordOptional || tlsOptional {
		d.log.Warn("cluster_securing lets other nodes do without the password or TLS: remove it once all nodes have been restarted")
	}
	secure := &tls.Config{GetConfigForClient: d.serverTLS}
	for _, h := range d.o.Config.ListenHosts() {
		if err := d.guard(h); err != nil {
			return config.Invalid(err)
		}
		ln, err := h.Listen(clusterPort(d.o))
		switch {
		case err != nil:
			return fmt.Errorf("cluster_port: %w", err)
		case ln == nil:
		case d.secure && tlsOptional:
			d.listeners = append(d.listeners, optionalTLSListener{rawconn.Listener{Listener: ln}, secure})
		case d.secure:
			d.listeners = append(d.listeners, tls.NewListener(rawconn.Listener{Listener: ln}, secure))
		default:
			d.listeners = append(d.listeners, rawconn.Listener{Listener: ln})
		}
	}
	return nil
}

// guard keeps the port for nodes from being a way around what keeps clients out: a node may do everything.
func (d *Dataset) guard(h config.ListenHost) error {
	p := d.o.Params
	_, secure := d.o.Config.Ports()
	switch {
	case d.secure && secure == nil:
		return errors.New("tls_cluster needs enable_tls or tls_port: nodes forward commands to each other's client ports")
	case d.secure && p.String("tls-ca-cert-file")+p.String("tls-ca-cert-dir") == "":
		return errors.New("tls_cluster needs tls_ca: nodes show each other certificates of that authority")
	case d.secure || d.password() != "" || h.Local():
	case d.o.Config.RefusesRemoteClients(p) && d.files.known != nil && !d.o.Config.KeepsClientsOut(p): // a member, whose lock holds
	case d.o.Config.RefusesRemoteClients(p) || d.o.Config.KeepsClientsOut(p):
		return errors.New("anybody who reaches cluster_port could read and write all data: set cluster_password or tls_cluster" + config.OpenPortRemedy)
	default:
		d.log.Warn("anybody who reaches cluster_port can read and write all data: set cluster_password")
	}
	return nil
}

// lock is node.Options.Lock.
func (d *Dataset) lock() *peer.Lock {
	accounts, revoked := d.engine.Accounts, d.revokedPasswords()
	if !accounts.BypassedBy(config.NodePort) && len(revoked) == 0 {
		return nil
	}
	lock := &peer.Lock{Password: accounts.FullAccessPassword(), Revoked: revoked, Refusal: "the cluster's clients need a password, so a new node needs one too: "}
	switch {
	case d.o.Params.String("cluster_password") != "":
		lock.Refusal += "give it the cluster_password"
	case lock.Password != "":
		lock.Refusal += "start it with the clients' password in auth_password"
	default:
		lock.Refusal += "give all nodes a cluster_password, by way of cluster_securing"
	}
	return lock
}

// revokedPasswords returns the passwords between nodes that were the clients', and are no longer.
func (d *Dataset) revokedPasswords() []string {
	u := d.engine.Accounts.Default().User()
	if d.o.Params.String("cluster_password") != "" || !u.Enabled() {
		return nil
	}
	return slices.DeleteFunc([]string{d.o.Config.AuthPassword, d.o.Params.String("cluster_password_previous")},
		func(password string) bool { return password == "" || u.Accepts([]byte(password)) })
}

// serverTLS asks a node for its certificate, whatever is asked of clients.
func (d *Dataset) serverTLS(*tls.ClientHelloInfo) (*tls.Config, error) {
	c := d.o.ServerTLS().Clone()
	c.ClientAuth, c.SessionTicketsDisabled = tls.RequireAndVerifyClientCert, true
	return c, nil
}

// dial is node.Options.Dial.
func (d *Dataset) dial(ctx context.Context, address string) (net.Conn, error) {
	if d.secure {
		conn, err := d.dialTLS(ctx, address)
		if _, optional := d.o.Config.Securing(); !optional || !knowsNoTLS(err) {
			return conn, err
		}
	}
	return d.dialTCP(ctx, address)
}

func (d *Dataset) dialTCP(ctx context.Context, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{LocalAddr: d.o.Params.SourceAddress()}).DialContext(ctx, "tcp", address)
	return rawconn.Wrap(conn), err
}

func (d *Dataset) dialTLS(ctx context.Context, address string) (net.Conn, error) {
	conn, err := d.dialTCP(ctx, address)
	if err != nil {
		return nil, err
	}
	c := d.o.ClientTLS().Clone()
	if c.ServerName == "" {
		c.ServerName, _, _ = net.SplitHostPort(address) // which was dialled
	}
	secure := tls.Client(conn, c)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return secure, nil
}
