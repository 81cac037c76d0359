package engine

import (
	"bytes"

	"hyperkv/resp"
)

// The lines of an HTTP request are valid inline commands. So a page in a browser, or a service that fetches URLs,
// could have the body of a request run by a server that relies on listening on loopback. The connection is
// therefore closed at the first line that shows it to be HTTP. Only lines that are no valid command are looked at,
// which costs other commands nothing and comes before AUTH, MULTI, CLIENT PAUSE and LOADING have their say.

// httpWarningMillis is the least time between two warnings in the server log.
const httpWarningMillis = 60_000

// refuseHTTP closes the connection if a command that cannot be resolved is a line of an HTTP request, and
// reports whether it has. As in Redis, POST and Host: get no reply. Earlier commands are answered.
func refuseHTTP(s *Session, c *Command, args [][]byte, unresolved error) bool {
	switch {
	case resp.WordIs(args[0], "POST"), isHostHeader(args[0]):
	case isRequestLine(args): // HTTP/1.0 needs no Host header
		s.Refuse(c, unresolved)
	default:
		return false
	}
	s.CloseAfterReply()
	e, now := s.engine, quietMillis()
	if last := e.httpWarned.Load(); (last == 0 || now-last >= httpWarningMillis) && e.httpWarned.CompareAndSwap(last, now) {
		e.Log.Warn("closed a connection that sent an HTTP request to the port for clients: a cross-protocol attack, "+
			"or a probe that is meant for metrics_port", "remote", s.info.conn.RemoteAddr)
	}
	return true
}

// isHostHeader reports whether a word begins the Host header, which needs no space behind its colon.
func isHostHeader(word []byte) bool {
	const name = "HOST:"
	return len(word) >= len(name) && resp.WordIs(word[:len(name)], name)
}

// isRequestLine reports whether the words are a method, a target and a version of HTTP.
func isRequestLine(words [][]byte) bool {
	return len(words) == 3 && len(words[2]) == len("HTTP/1.1") && bytes.HasPrefix(words[2], []byte("HTTP/"))
}

const errProtectedMode = resp.Error("DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user. " +
	"In this mode connections are only accepted from the loopback interface. " +
	"If you want to connect from external computers to Redis you may adopt one of the following solutions: " +
	"1) Just disable protected mode sending the command 'CONFIG SET protected-mode no' from the loopback interface by connecting to Redis from the same host the server is running, " +
	"however MAKE SURE Redis is not publicly accessible from internet if you do so. Use CONFIG REWRITE to make this change permanent. " +
	"2) Alternatively you can just disable the protected mode by editing the Redis configuration file, and setting the protected mode option to 'no', and then restarting the server. " +
	"3) If you started the server manually just for testing, restart it with the '--protected-mode no' option. " +
	"4) Setup a an authentication password for the default user. " +
	"NOTE: You only need to do one of the above things in order for the server to start accepting connections from the outside.")

// refuseStranger refuses a client of another machine while anybody could be the default user, if protected_mode is on. A client
// with a certificate is no stranger, and neither is another node that forwards commands.
//
// A single server refuses the connection. A cluster node cannot tell another node from a client before the first command, so there
// a stranger begins without a login, and the gate refuses that command.
func (s *Session) refuseStranger() error {
	e, conn := s.engine, &s.info.conn
	if !e.Accounts.Default().User().NoPassword() || conn.Near || s.Local() || !e.Params.Bool("protected-mode") ||
		s.info.deputy.Load() || conn.TLS && !conn.Relayed && e.Params.String("tls-auth-clients") == "yes" {
		return nil
	}
	return errProtectedMode
}
