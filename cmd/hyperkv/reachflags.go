package main

import (
	"crypto/tls"
	"errors"
	"os"
	"strconv"

	"github.com/spf13/pflag"

	"hyperkv/internal/config"
	"hyperkv/internal/tlsconfig"
	"hyperkv/internal/tools/process"
	"hyperkv/internal/tools/remote"
)

// reachFlags name a running server. What they leave out is as the configuration says.
type reachFlags struct {
	connectFlags
	flags *pflag.FlagSet
	// calledAs is the one of cliNames that the program stands in for, if any.
	calledAs string
}

func (f *reachFlags) add(fs *pflag.FlagSet) { f.addWithShorthand(fs, "c") }

// addWithShorthand is add with another shorthand for --config, or with none.
func (f *reachFlags) addWithShorthand(fs *pflag.FlagSet, shorthand string) {
	f.flags = fs
	fs.StringP("config", shorthand, "", "Configuration file. Default: $"+config.EnvFile+", if set.")
	f.connectFlags.add(fs, usualNames)
}

// find says where the server is, and as whom to log in.
func (f *reachFlags) find() (server remote.Server, who remote.Login, err error) {
	if err := f.check(); err != nil {
		return server, who, err
	}
	sources := configOptions(f.flags, false)
	sources.IgnoreOtherImages = f.calledAs != "" // redis-cli sends no password that it finds there
	c, err := config.Load(sources)
	if err != nil {
		return server, who, err
	}
	port, encrypted := c.Ports()
	byConfig := !f.port.given && port == 0 && len(encrypted) > 0 // and nothing else is served
	if byConfig {
		port = encrypted[0]
	}
	server.Network, server.Address = f.address(process.LocalHost(c), strconv.Itoa(port))
	if !f.named() && port == 0 {
		server.Network, server.Address = "unix", c.UnixSocket
	}
	if server.Address == "" {
		return server, who, errors.New("the configuration has neither a port nor a unixsocket to ask")
	}
	if byConfig && server.Network == "tcp" && !f.tls.given() {
		server.TLS, err = ownServer(c)
	} else {
		server.TLS, err = f.tls.config(server.Address)
	}
	variable := authVariable
	if _, set := os.LookupEnv(valkeyAuthVariable); set && f.calledAs == "valkey-cli" {
		variable = valkeyAuthVariable
	}
	who = f.loginBy(variable, c.AuthPassword)
	who.Optional = who.Optional || f.calledAs != "" // redis-cli goes on if the server needs no password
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
