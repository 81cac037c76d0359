package replicated

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"hyperkv/internal/config"
)

// listen opens the port for other nodes.
func (d *Dataset) listen() error {
	if d.o.Params.String("cluster_password_previous") != "" {
		d.log.Warn("cluster_password_previous is accepted too: remove it once all nodes have the new cluster_password")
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
			d.listeners = append(d.listeners, optionalTLSListener{ln, secure})
		case d.secure:
			d.listeners = append(d.listeners, tls.NewListener(ln, secure))
		default:
			d.listeners = append(d.listeners, ln)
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
	case d.o.Config.KeepsClientsOut(p):
		return errors.New("anybody who reaches cluster_port could read and write all data: set cluster_password or tls_cluster")
	default:
		d.log.Warn("anybody who reaches cluster_port can read and write all data, whatever passwords clients are given later: set cluster_password")
	}
	return nil
}

// serverTLS asks a node for its certificate, whatever is asked of clients.
func (d *Dataset) serverTLS(*tls.ClientHelloInfo) (*tls.Config, error) {
	c := d.o.ServerTLS().Clone()
	c.ClientAuth, c.SessionTicketsDisabled = tls.RequireAndVerifyClientCert, true
	return c, nil
}

// dial is node.Options.Dial.
func (d *Dataset) dial(ctx context.Context, address string) (net.Conn, error) {
	dialer := &net.Dialer{LocalAddr: d.o.Params.SourceAddress()}
	if d.secure {
		conn, err := (&tls.Dialer{NetDialer: dialer, Config: d.o.ClientTLS()}).DialContext(ctx, "tcp", address)
		if _, optional := d.o.Config.Securing(); !optional || !knowsNoTLS(err) {
			return conn, err
		}
	}
	return dialer.DialContext(ctx, "tcp", address)
}
