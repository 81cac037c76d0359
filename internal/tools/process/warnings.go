package process

import (
	"log/slog"
	"net"
	"path/filepath"
	"strconv"

	"hyperkv/internal/config"
	"hyperkv/internal/redisfiles"
	"hyperkv/internal/shell"
	"hyperkv/persist/datadir"
)

// What is said of a server that IsOpen, and of RedisData.
const (
	OpenWarning = "everybody who reaches this address can use the server"
	OpenRemedy  = "set auth_password, or listen on 127.0.0.1"

	RedisDataWarning = "here is the data of a Redis, which is not loaded"
)

// warnOpen speaks up when everybody on the network can use the server, or is refused for want of a password.
func warnOpen(cfg *config.Config, log *slog.Logger) {
	switch {
	case !IsOpen(cfg):
	case cfg.Text("protected-mode") != "yes":
		log.Warn(OpenWarning+": "+OpenRemedy, "host", cfg.Host)
	case cfg.Text("users")+cfg.Text("aclfile") == "":
		log.Warn("there is no password, so clients outside this machine or container are refused: set HYPERKV_AUTH_PASSWORD, or HYPERKV_PROTECTED_MODE=no to let all in")
	}
}

// IsOpen says that other machines reach the server, and that it asks for neither auth_password nor a certificate.
func IsOpen(cfg *config.Config) bool {
	plain, secure := cfg.Ports()
	if cfg.AuthPassword != "" || plain == 0 && (len(secure) == 0 || cfg.Text("tls-auth-clients") == "yes") {
		return false
	}
	for _, h := range cfg.ListenHosts() {
		if !h.Local() {
			return true
		}
	}
	return false
}

// warnRedisData speaks up when a Redis has kept its data where this server begins with nothing.
func warnRedisData(cfg *config.Config, log *slog.Logger) {
	if path := RedisData(cfg); path != "" {
		log.Warn(RedisDataWarning+": once the server runs, load it with: "+ImportCommand(cfg, path), "path", path)
	}
}

// ImportCommand returns the command that loads the data at a path into the server of a configuration.
// A password has to come from REDISCLI_AUTH.
func ImportCommand(cfg *config.Config, path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	words := []string{"hyperkv", "import", path, "--to"}
	switch plain, secure := cfg.Ports(); {
	case plain != 0:
		words = append(words, net.JoinHostPort(LocalHost(cfg), strconv.Itoa(plain)))
	case cfg.UnixSocket != "" || len(secure) == 0:
		socket, _ := filepath.Abs(cfg.UnixSocket) // which Listen has resolved in the same way
		words = append(words, socket)
	default:
		words = append(words, net.JoinHostPort(LocalHost(cfg), strconv.Itoa(secure[0])), "--tls")
		if ca := cfg.Text("tls-ca-cert-file"); ca != "" {
			words = append(words, "--cacert", ca)
		}
		if cfg.Text("tls-auth-clients") == "yes" {
			words = append(words, "--cert", cfg.TLSCert, "--key", cfg.TLSKey)
		}
	}
	return shell.Join(words...)
}

// RedisData is the path of such data, or empty.
func RedisData(cfg *config.Config) string {
	if datadir.HoldsData(cfg.DataDir) || datadir.OfNode(cfg.DataDir) {
		return ""
	}
	if loaded, err := redisfiles.Find(cfg); loaded != nil || err != nil { // the start reports either
		return ""
	}
	return redisfiles.Any(cfg)
}

// LocalHost is an address at which this machine reaches a server with the
// configuration.
func LocalHost(c *config.Config) string {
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
