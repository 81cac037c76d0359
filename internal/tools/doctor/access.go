package doctor

import (
	"context"
	"errors"
	"slices"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/client"
	"hyperkv/internal/config"
	"hyperkv/internal/tools/process"
	"hyperkv/internal/tools/remote"
)

// certificateDaysMin is how long a certificate should still be valid.
const certificateDaysMin = 14

// peerPorts are the ports for nodes and sites. A running server says in INFO whether they are a way around its users,
// because only the auth_password of its start guards them.
var peerPorts = []struct {
	config.PeerPort
	infoField string
}{{config.NodePort, "cluster_port_bypasses_users"}, {config.SitePort, "crdt_port_bypasses_users"}}

// checkAccess looks at who gets in, and for how long the certificates are valid.
func checkAccess(ctx context.Context, e *exam, f *findings) {
	if e.settings == nil {
		skipWithoutSettings(e, f)
		return
	}
	if process.IsOpen(e.settings) && e.settings.Text("protected-mode") != "yes" && !e.usersGuard(ctx) {
		f.add(Warning, "%s: %s.", e.settings.Host, process.OpenWarning).advise("%s", sentence(process.OpenRemedy))
	}
	for _, p := range peerPorts {
		if e.server == nil && p.TakesAnybody(e.settings) && e.usersGuard(ctx) {
			f.add(Warning, "%s.", p.Warning()).advise("%s", sentence(p.Remedy()))
		}
	}
	if e.defaultBypassesTenants() {
		f.add(Warning, "%s", sentence(config.OpenDefaultWarning)).advise("%s", sentence(config.OpenDefaultRemedy))
	}
	for _, s := range e.nodes {
		of := "the server"
		if s.node != "" {
			of = "node " + s.node
		}
		for _, p := range peerPorts {
			if s.info.is(p.infoField) {
				f.add(Warning, "On %s, %s.", of, p.Warning()).advise("%s", sentence(p.Remedy()))
			}
		}
		if why := s.info["tls_renewal_refused"]; why != "" {
			f.add(Problem, "The renewed certificate of %s is not in force, and would be at the next start.", of).because(errors.New(why)).
				advise("Replace the files: the server reloads them automatically. A certificate that is only for servers needs a second one, in tls_client_cert_file.")
		}
		for _, c := range []struct{ kind, setting string }{{"server", "tls_cert"}, {"client", "tls_client_cert_file"}, {"ca", "tls_ca"}} {
			serial := s.info["tls_"+c.kind+"_cert_serial"]
			if serial == "" || serial == "none" || c.kind == "client" && serial == s.info["tls_server_cert_serial"] {
				continue
			}
			const advice = "Replace the file: the server reloads it automatically."
			const hour, day = int64(time.Hour / time.Second), int64(24 * time.Hour / time.Second)
			if left := s.info.number("tls_" + c.kind + "_cert_expires_in_seconds"); left <= 0 {
				f.add(Problem, "The certificate in %s of %s has expired.", c.setting, of).advise(advice)
			} else if left < certificateDaysMin*day {
				f.add(Warning, "The certificate in %s of %s expires in %s.", c.setting, of, count(left/hour, "hour")).advise(advice)
			}
		}
	}
	f.otherwise("The server is not open to the network, and no certificate in use is about to expire.")
}

// defaultBypassesTenants asks the running servers, or else an engine with the configured users.
func (e *exam) defaultBypassesTenants() bool {
	if e.server != nil {
		return slices.ContainsFunc(e.nodes, func(s *server) bool { return s.info.is("default_user_bypasses_tenants") })
	}
	if e.Config.Text("users")+e.Config.Text("aclfile") == "" {
		return false
	}
	onlyUsers, err := config.FromMap(map[string]string{
		"users": e.Config.Text("users"), "aclfile": e.Config.Text("aclfile"), "auth_password": e.Config.AuthPassword, "worker_threads": "1",
	})
	if err != nil {
		return false
	}
	trial, err := engine.New(engine.Options{Config: onlyUsers, Families: embedded.Families()})
	if err != nil {
		return false // no server starts with these users
	}
	defer trial.Close()
	return trial.Accounts.DefaultBypassesTenants()
}

// usersGuard says that the rules of users keep out who has no password. A server is simply asked without one.
func (e *exam) usersGuard(ctx context.Context) bool {
	if e.server == nil {
		return e.Config.Text("users")+e.Config.Text("aclfile") != ""
	}
	stranger := *e.server
	stranger.login = remote.Login{}
	return e.talk(ctx, &stranger, func(c *client.Conn) error {
		_, err := c.Do("PING")
		return err
	}) != nil
}
