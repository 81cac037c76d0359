package engine

import (
	"strconv"
	"strings"

	"hyperkv/resp"
)

// A client that has sent CLIENT CAPA redirect understands the error REDIRECT. A replica answers the writes of such a client with
// the address of the primary, and its reads too unless the client has sent READONLY. A node of a cluster sends MOVED instead.

const redirectCode = "REDIRECT "

// AcceptRedirects notes that the client understands REDIRECT. RESET does not undo that.
func (s *Session) AcceptRedirects() {
	s.setFlag(flagRedirect, true)
	s.redirectRules = redirectRulesFor(s.info.flags.Load())
}

// SetReadOnly is READONLY and READWRITE: whether a replica, or a follower in a cluster, may answer the client's reads.
func (s *Session) SetReadOnly(on bool) {
	s.setFlag(flagReadOnly, on)
	s.cluster.readFromFollowers(on)
	s.redirectRules = redirectRulesFor(s.info.flags.Load())
}

// redirectRulesFor is Session.redirectRules for a client's flags.
func redirectRulesFor(flags uint32) ruleSet {
	switch {
	case flags&flagRedirect == 0:
		return 0
	case flags&flagReadOnly != 0:
		return ruleRedirectWrite
	}
	return ruleRedirectWrite | ruleRedirectRead
}

// redirectToPrimary returns the REDIRECT error of a replica, and nil on any other server.
func (e *Engine) redirectToPrimary() error {
	state := e.ReplicationState()
	if !state.Replica || !e.followsPrimary() {
		return nil
	}
	// As in MOVED, an IPv6 address has no brackets.
	return resp.Error(redirectCode + state.Host + ":" + strconv.Itoa(state.Port))
}

func (a attempt) checkRedirect() error { return a.engine.redirectToPrimary() }

func isRedirect(err error) bool { return strings.HasPrefix(err.Error(), redirectCode) }
