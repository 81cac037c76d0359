package main

import (
	"crypto/tls"
	"errors"
	"net"
	"strconv"

	"github.com/spf13/pflag"

	"hyperkv/cmd/hyperkv/remote"
	"hyperkv/internal/config"
	"hyperkv/internal/tlsconfig"
)

// reachFlags name a running server. What they leave out is as the configuration says.
type reachFlags struct {
	host, socket string
	who          remote.Login
	port         int
	secure       tlsFlags
	flags        *pflag.FlagSet
}

func (f *reachFlags) add(fs *pflag.FlagSet) {
	f.flags = fs
	fs.StringP("config", "c", "", "Configuration file. Default: what "+config.EnvFile+" names, or none.")
	fs.StringVar(&f.host, "host", "", "Address of the server.")
	fs.IntVarP(&f.port, "port", "p", 0, "Port of the server.")
	fs.StringVar(&f.socket, "unixsocket", "", "Unix socket of the server.")
	fs.StringVar(&f.who.User, "user", "", "User to log in as. Default: the default user.")
	fs.StringVar(&f.who.Password, "password", "", "Password of the user.")
	f.secure.add(fs)
}

// find says where the server is, and as whom to log in.
func (f *reachFlags) find() (server remote.Server, who remote.Login, err error) {
	host, socket, port, who, secure := f.host, f.socket, f.port, f.who, &f.secure
	c, err := config.Load(configOptions(f.flags, false))
	if err != nil {
		return server, who, err
	}
	given := f.flags.Changed
	plain, encrypted := c.Ports()
	byConfig := !given("port") && plain == 0 && len(encrypted) > 0 // and nothing else is served
	switch {
	case byConfig:
		port = encrypted[0]
	case !given("port"):
		port = plain
	}
	if !given("host") {
		host = reachable(c)
	}
	if !given("password") {
		who.Password = c.AuthPassword
	}
	network, address := "tcp", net.JoinHostPort(host, strconv.Itoa(port))
	if given("unixsocket") || !given("port") && !given("host") && port == 0 {
		if !given("unixsocket") {
			socket = c.UnixSocket
		}
		network, address = "unix", socket
	}
	if address == "" {
		return server, who, errors.New("the configuration has neither a port nor a unixsocket to ask")
	}
	server = remote.Server{Network: network, Address: address}
	if byConfig && network == "tcp" && !secure.given() {
		server.TLS, err = ownServer(c)
	} else {
		server.TLS, err = secure.config(address)
	}
	return server, who, err
}

// ownServer is how TLS is spoken with a server that has the configuration: it shows the certificate
// that is named there, for whatever name that is, and is shown the one for other servers if it asks.
func ownServer(c *config.Config) (*tls.Config, error) {
	client := tlsconfig.Client{Expected: c.TLSCert}
	switch file := c.Text("tls-client-cert-file"); {
	case c.Text("tls-auth-clients") != "yes":
	case file != "":
		client.Own = tlsconfig.Pair{CertFile: file, KeyFile: c.Text("tls-client-key-file"), Password: c.Text("tls-client-key-file-pass")}
	default:
		client.Own = tlsconfig.Pair{CertFile: c.TLSCert, KeyFile: c.TLSKey, Password: c.Text("tls-key-file-pass")}
	}
	return client.Config("")
}

// reachable is an address at which this machine reaches a server with the
// configuration.
func reachable(c *config.Config) string {
	hosts := c.ListenHosts()
	if len(hosts) == 0 {
		return "127.0.0.1"
	}
	switch host := hosts[0].Host; host {
	case "", "0.0.0.0":
		return "127.0.0.1"
	case "::", "::*":
		return "::1"
	default:
		return host
	}
}
