package engine

import (
	"slices"
	"time"

	"hyperkv/engine/internal/users"
	"hyperkv/resp"
)

// Subscriptions, MONITOR and the replication stream go on after the command that has begun them. A connection that has one of
// them is closed when its user may no longer have it, and cannot log in as a user who may not. Keyspace events and invalidations are
// judged one by one instead; see pubsub_events.go and pubsub_trackingclient.go.

const errLoginForbidsPushes resp.Error = "NOPERM This connection subscribes to something that the user may not read. Unsubscribe or RESET first."

// subscribeCommands begin the subscriptions of each kind.
var subscribeCommands = [channelKinds]string{PlainChannel: "subscribe", Pattern: "psubscribe", ShardChannel: "ssubscribe"}

// mayBegin reports whether a user may run a command, given by its words. An engine without the command has no rule against it.
func (e *Engine) mayBegin(account *users.Account, words ...string) bool {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	c := e.Table.Find(words[0])
	return c == nil || e.MayRun(account, c, args) == nil
}

func (e *Engine) maySubscribe(account *users.Account, kind ChannelKind, name string) bool {
	return account.User().MayHear([]byte(name), kind == Pattern) && e.mayBegin(account, subscribeCommands[kind], name)
}

// hasForbiddenFeed reports whether a session is sent the commands of all clients, which a user may not ask for. Safe for concurrent use.
func hasForbiddenFeed(s *Session, account *users.Account) bool {
	e, flags := s.engine, s.info.flags.Load()
	return flags&flagMonitor != 0 && !e.mayBegin(account, "monitor") ||
		flags&flagReplica != 0 && !e.mayBegin(account, "psync") && !e.mayBegin(account, "sync")
}

// keepsSubscriptions reports whether a user may surely subscribe to all that an earlier user could.
func (e *Engine) keepsSubscriptions(u, old *users.User) bool {
	return u.KeepsChannelsOf(old) && !slices.ContainsFunc(subscribeCommands[:], func(name string) bool {
		c := e.Table.Find(name)
		return c != nil && old.AllowsCommand(c.id) && !u.AllowsCommand(c.id)
	})
}

// hasForbiddenPushes reports whether a session is sent something that a user may not read. By whoever may call Subscribe.
func hasForbiddenPushes(s *Session, account *users.Account) bool {
	if account == nil || s.info.flags.Load()&flagsOfPushes == 0 {
		return false
	}
	for kind := range ChannelKind(channelKinds) {
		if slices.ContainsFunc(s.Subscriptions(kind), func(name string) bool { return !s.engine.maySubscribe(account, kind, name) }) {
			return true
		}
	}
	return hasForbiddenFeed(s, account)
}

// killIfForbidden ends the connection of a client that is sent something which its user may not read. By whoever may call Subscribe.
func killIfForbidden(s, by *Session) {
	if s.suspended == waitTransaction && by == nil { // which owns the subscriptions
		time.AfterFunc(unblockRetry, func() { s.post(func() { killIfForbidden(s, nil) }) })
		return
	}
	if hasForbiddenPushes(s, s.Account()) && !s.closed {
		s.Kill(by)
	}
}

// revoke ends the connections of a user's clients, or with nil of all clients, that are sent what their users may no longer read.
// losesChannels is false if the subscriptions need no look.
func (a *Accounts) revoke(by *Session, of *users.Account, losesChannels bool) {
	var clients []*Session
	if of == nil {
		clients = a.engine.Clients()
	} else {
		clients = a.engine.clients.of(of)
	}
	hasSubscribers := false
	for _, s := range clients {
		switch {
		case s.Account() == nil:
		case hasForbiddenFeed(s, s.Account()):
			s.Kill(by)
		case !losesChannels || !s.isSubscriber():
		case s == by:
			hasSubscribers = true
			killIfForbidden(s, by)
		default:
			hasSubscribers = true
			s.post(func() { killIfForbidden(s, nil) })
		}
	}
	if hasSubscribers {
		// The loops come to it when they can, and find those as well who subscribe at this moment.
		// Whoever is there already hears nothing from now on.
		a.engine.channels.dismiss(by, of)
	}
}

// dismiss kills the subscribers, but for one, who listen to what their users may not hear.
func (c *channels) dismiss(but *Session, of *users.Account) {
	for kind := range c.tables {
		c.tables[kind].each(func(channel *channel) {
			for a := channel.first.Load(); a != nil; a = a.next.Load() {
				a.mu.Lock()
				sessions := slices.Clone(a.sessions)
				a.mu.Unlock()
				for _, s := range sessions {
					account := s.info.account.Load()
					if s != but && account != nil && (of == nil || account == of) && !s.Killed() &&
						!s.engine.maySubscribe(account, ChannelKind(kind), channel.name) {
						s.Kill(but)
					}
				}
			}
		})
	}
}
