package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"hyperkv/internal/tools/remote"
)

// The server that redis-cli reaches without flags, and the variable that it takes a password from.
const (
	defaultHost, defaultPort = "127.0.0.1", "6379"
	authVariable             = "REDISCLI_AUTH"
	// valkeyAuthVariable counts if authVariable is not set, and goes before it for valkey-cli.
	valkeyAuthVariable = "VALKEYCLI_AUTH"
)

// connectFlags name a server and log in to it as the flags of redis-cli do: -h, -p, -s, -a, -u, --user
// and those for TLS. Every tool that talks to a server has them. As in redis-cli, a later flag
// overrides an earlier one, also the parts of a URL.
type connectFlags struct {
	host, port, socket, user, password textFlag
	database                           int // of a URL
	tls                                tlsFlags
	// badURL is why -u cannot be read. It waits for check, since pflag's error would repeat the URL with its password.
	badURL error
}

// longNames are what a tool's help calls the flags for the socket and the password. The other names work too.
type longNames struct{ socket, password string }

var (
	usualNames     = longNames{"unixsocket", "password"}
	benchmarkNames = longNames{"socket", "auth"}
)

func (f *connectFlags) add(fs *pflag.FlagSet, shown longNames) {
	f.host.parse, f.port.parse, f.port.kind = parseHost, parsePort, "int"
	fs.Bool("help", false, "Show this help. So does -h without a host.") // takes -h from cobra
	fs.VarP(&f.host, "host", "h", "Server hostname.")
	fs.VarP(&f.port, "port", "p", "Server port.")
	fs.VarP(&f.socket, shown.socket, "s", "Server socket. Overrides host and port.")
	fs.VarP(&textFlag{parse: f.takeURL}, "uri", "u", "Server URL: redis://[[USER:]PASSWORD@]HOST[:PORT], or rediss://... for TLS.")
	fs.Var(&f.user, "user", "ACL user name. Default: the default user.")
	fs.VarP(&f.password, shown.password, "a", "Password. Set "+authVariable+" instead to keep it off the command line.")
	for name, value := range map[string]*textFlag{"unixsocket": &f.socket, "socket": &f.socket, "password": &f.password, "auth": &f.password, "pass": &f.password} {
		if fs.Lookup(name) == nil {
			fs.AddFlag(&pflag.Flag{Name: name, Value: value, Hidden: true})
		}
		if value == &f.password {
			markSecret(fs, name)
		}
	}
	fs.Bool("no-auth-warning", false, "Has no effect: there is no such warning.")
	fs.Lookup("no-auth-warning").Hidden = true
	f.tls.add(fs)
}

// isBareHelp reports whether an error of the flags is a -h without a host behind it.
func isBareHelp(err error) bool {
	missing, is := errors.AsType[*pflag.ValueRequiredError](err)
	return is && missing.GetSpecifiedName() == "h"
}

// takeURL is the parser of -u.
func (f *connectFlags) takeURL(text string) (string, error) {
	if err := f.setURL(text); err != nil {
		f.badURL = fmt.Errorf("-u: %w", err)
	}
	return "", nil
}

// setURL sets the flags that a URL has parts for.
func (f *connectFlags) setURL(text string) error {
	u, err := parseServerURL(text)
	if err != nil {
		return err
	}
	f.host.set(cmp.Or(u.host, f.host.text, defaultHost))
	f.port.set(cmp.Or(u.port, f.port.text, defaultPort))
	if u.user != "" {
		f.user.set(u.user)
	}
	if u.hasPassword {
		f.password.set(u.password)
	}
	if u.hasDatabase {
		f.database = u.database
	}
	f.tls.on = f.tls.on || u.secure
	return nil
}

// check returns what is wrong with the flags.
func (f *connectFlags) check() error { return f.badURL }

// named reports whether the flags say where the server is.
func (f *connectFlags) named() bool { return f.host.given || f.port.given || f.socket.given }

// address returns the server for net.Dial. host and port stand in for flags that were not given.
func (f *connectFlags) address(host, port string) (network, address string) {
	if f.socket.text != "" {
		return "unix", f.socket.text
	}
	return "tcp", net.JoinHostPort(f.host.or(host), f.port.or(port))
}

// login returns the user and the password. configured is the password of the tool's configuration, if it
// has one: that goes before REDISCLI_AUTH unless the flags name another server or user.
func (f *connectFlags) login(configured string) remote.Login {
	return f.loginBy(authVariable, configured)
}

func (f *connectFlags) loginBy(variable, configured string) remote.Login {
	if f.password.given {
		configured = ""
	}
	who := remote.Login{User: f.user.text, Password: cmp.Or(f.password.text, configured)}
	inEnvironment, set := os.LookupEnv(variable)
	if variable == authVariable && !set {
		inEnvironment, set = os.LookupEnv(valkeyAuthVariable)
	}
	switch {
	case who.User != "" && who.Password == "" && (f.password.given || set && inEnvironment == ""):
		who.EmptyPassword = true
	case inEnvironment != "" && f.password.text == "" && (configured == "" || f.named() || f.user.given):
		who.Password, who.Optional = inEnvironment, true
	}
	return who
}

// requirePassword is for the tools that cannot send an empty password, and would run as the default user instead.
func requirePassword(who remote.Login) error {
	if who.EmptyPassword && who.User != "default" {
		return errors.New("the user's password is empty: for a user with nopass, give any password")
	}
	return nil
}

// words returns the flags that reach the same server again, for a command that a message suggests. The password is left out.
func (f *connectFlags) words() (words []string) {
	for _, flag := range []struct {
		name  string
		value *textFlag
	}{{"--host", &f.host}, {"--port", &f.port}, {"--unixsocket", &f.socket}, {"--user", &f.user}} {
		if flag.value.given {
			words = append(words, flag.name, flag.value.text)
		}
	}
	if f.tls.on {
		words = append(words, "--tls")
	}
	return append(words, givenFlags(f.tls.flags, "cacert", "cacertdir", "cert", "key", "sni", "insecure", "config")...)
}

// A textFlag is the value of a flag that knows whether it was given, under whichever name.
type textFlag struct {
	text  string
	given bool
	kind  string                       // for the help; empty for "string"
	parse func(string) (string, error) // nil takes any text
}

func (t *textFlag) String() string { return t.text }
func (t *textFlag) Type() string   { return cmp.Or(t.kind, "string") }

func (t *textFlag) Set(text string) (err error) {
	if t.parse != nil {
		text, err = t.parse(text)
	}
	t.set(text)
	return err
}

func (t *textFlag) set(text string) { t.text, t.given = text, true }

// or returns the flag's text, or another if the flag was not given.
func (t *textFlag) or(otherwise string) string {
	if t.given {
		return t.text
	}
	return otherwise
}

// parseHost takes a name or an address, of IPv6 also in brackets.
func parseHost(text string) (string, error) {
	if strings.HasPrefix(text, "-") { // -h $HOST -p 6379, with an empty variable
		return "", errors.New("the host is missing")
	}
	if strings.Contains(text, "://") {
		return "", errors.New("a URL goes behind -u")
	}
	if host, port, err := net.SplitHostPort(text); err == nil {
		return "", fmt.Errorf("write -h %s -p %s", host, port)
	}
	return strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"), nil
}

func parsePort(text string) (string, error) {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", errors.New("a port is a number up to 65535")
	}
	return strconv.FormatUint(port, 10), nil
}
