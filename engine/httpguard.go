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
