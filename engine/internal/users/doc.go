// Package users says who may do what: users, their passwords and their rules, as the ACL of Redis
// has them.
//
//	rules ─► Rules.Change ─► User ─► Account ─► sessions
//	"~cache:*", "+get"       immutable          what the name means now
//
// A User is never changed: a rule makes another one, which takes the old one's place in the
// Account of its name. A session holds the account, so that it asks the user of this moment, and
// asking takes no lock.
//
// What a user may do stands in selectors. The first is what rules change; those in parentheses
// come after it. One of them has to allow all of a command: its databases, its name, its keys and its channels.
//
// The package knows no commands but those of a Catalogue, and no sessions. Start with User in user.go, then Judge in
// judge.go; what a rule means is in rules.go. engine/dispatch_gate.go says when the engine asks for permission, and
// engine/acl_refusal.go what it asks. engine/acl_accounts.go says where users come from, and which clients are disconnected
// when a user changes.
package users
