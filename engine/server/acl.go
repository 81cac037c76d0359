package server

import (
	"errors"
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/users"
	"hyperkv/resp"
)

// ACL shows and changes the users. What their rules mean is in package users.
var acl = engine.Command{
	Name: "ACL", Arity: -2,
	Summary: "Manages users and their permissions.",
	Since:   "6.0.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "CAT", Arity: -2, Session: aclCat,
		Flags:   engine.NoScript | engine.Loading | engine.Stale,
		Summary: "Lists the categories of commands, or the commands of a category.",
		Since:   "6.0.0", Complexity: "O(1)",
		Syntax: "[category]",
	}, {
		Name: "DELUSER", Arity: -3, Session: aclDelUser, Shares: engine.Always, Flags: ofOperator, Redact: engine.RedactFrom(2),
		Summary: "Deletes users, and ends the connections of their clients.",
		Since:   "6.0.0", Complexity: "O(1) for each user, and O(N) with the number of clients",
		Syntax: "username [username ...]",
	}, {
		Name: "DRYRUN", Arity: -4, Session: aclDryRun, Flags: ofOperator,
		Summary: "Says whether a user may run a command, without running it.",
		Since:   "7.0.0", Complexity: "O(1)",
		Syntax: "username command [arg [arg ...]]",
	}, {
		Name: "GENPASS", Arity: -2, Session: aclGenPass,
		Flags:   engine.NoScript | engine.Loading | engine.Stale,
		Summary: "Makes up a password that nobody can guess.",
		Since:   "6.0.0", Complexity: "O(1)",
		Syntax: "[bits:integer]",
	}, {
		Name: "GETUSER", Arity: 3, Session: aclGetUser, Flags: ofOperator, Redact: engine.RedactFrom(2),
		Summary: "Describes a user.",
		Since:   "6.0.0", Complexity: "O(N) with the number of rules of the user",
		Syntax: "username",
		History: []string{
			"6.2.0: Added the channel patterns.",
			"7.0.0: Added the selectors, and patterns are one text.",
		},
	}, {
		Name: "LIST", Arity: 2, Session: aclList, Flags: ofOperator,
		Summary: "Lists the users in the form of a configuration file.",
		Since:   "6.0.0", Complexity: "O(N) with the number of users",
	}, {
		Name: "LOAD", Arity: 2, Session: aclLoad, Shares: engine.Always, Flags: ofOperator,
		Summary: "Reads the file of users again.",
		Since:   "6.0.0", Complexity: "O(N) with the number of users and of clients",
	}, {
		Name: "LOG", Arity: -2, Session: aclLog, Flags: ofOperator,
		Summary: "Lists recent denied commands and failed logins.",
		Since:   "6.0.0", Complexity: "O(N) with the number of entries",
		Syntax:  "operation[count:integer | RESET]",
		History: []string{"7.2.0: Added entry ID, timestamp created, and timestamp last updated."},
	}, {
		Name: "SAVE", Arity: 2, Session: aclSave, Flags: ofOperator,
		Summary: "Writes the users into their file.",
		Since:   "6.0.0", Complexity: "O(N) with the number of users",
	}, {
		Name: "SETUSER", Arity: -3, Session: aclSetUser, Shares: engine.Always, Flags: ofOperator, Redact: engine.RedactFrom(2),
		Summary: "Creates a user, or changes the user's rules.",
		Since:   "6.0.0", Complexity: "O(N) with the number of rules given",
		Syntax: "username [rule [rule ...]]",
		History: []string{
			"6.2.0: Added Pub/Sub channel patterns.",
			"7.0.0: Added selectors and key based permissions.",
		},
	}, {
		Name: "USERS", Arity: 2, Session: aclUsers, Flags: ofOperator,
		Summary: "Lists the names of the users.",
		Since:   "6.0.0", Complexity: "O(N) with the number of users",
	}, {
		Name: "WHOAMI", Arity: 2, Session: aclWhoAmI,
		Flags:   engine.NoScript | engine.Loading | engine.Stale,
		Summary: "Answers the name of the connection's user.",
		Since:   "6.0.0", Complexity: "O(1)",
	}, helpRow("", "6.0.0")},
}

// ACL CAT [category]
func aclCat(c *engine.Context) error {
	switch len(c.Args) {
	case 2:
		return c.Reply.BulkStrings(users.Categories...)
	case 3:
	default:
		return subcommandSyntax(c)
	}
	category := users.CategoryNamed(string(c.Args[2]))
	if category == 0 {
		return resp.Error("ERR Unknown category '" + string(c.Args[2]) + "'")
	}
	var names []string
	for _, command := range byName(c.Engine.Table) {
		if command.Ruled() == command && slices.ContainsFunc(command.ACLCategories(), func(name string) bool { return users.CategoryNamed(name) == category }) {
			names = append(names, command.FullName())
		}
	}
	return c.Reply.BulkStrings(names...)
}

// ACL SETUSER username [rule ...]
//
// All rules are applied, or none.
func aclSetUser(c *engine.Context) error {
	name, words := string(c.Args[2]), texts(c.Args[3:])
	if err := users.ValidName(name); err != nil {
		return err
	}
	rules, unmatched, ok := users.Join(words)
	if !ok {
		return resp.Error("ERR Unmatched parenthesis in acl selector starting at '" + unmatched + "'.")
	}
	if err := c.Engine.Accounts.Set(name, rules, c.Session); err != nil {
		return err
	}
	return c.Reply.OK()
}

func texts(args [][]byte) []string {
	all := make([]string, len(args))
	for i, arg := range args {
		all[i] = string(arg)
	}
	return all
}

// ACL DELUSER username [username ...]
func aclDelUser(c *engine.Context) error {
	names := texts(c.Args[2:])
	if slices.Contains(names, users.DefaultName) {
		return errors.New("The 'default' user cannot be removed")
	}
	return c.Reply.Int(int64(c.Engine.Accounts.Remove(names, c.Session)))
}

// ACL GETUSER username
func aclGetUser(c *engine.Context) error {
	w := c.Reply
	account := c.Engine.Accounts.Find(string(c.Args[2]))
	if account == nil {
		return w.Null()
	}
	u := account.User()
	flags, selectors := u.Flags(), u.Selectors()
	// A user without database rules or limits has the fields of Redis, and no others.
	limits, fields := u.Limits().String(), 3
	var databases []string
	if u.HasDatabaseRules() {
		databases, fields = u.SelectorDatabases(), 4
	}
	writeRules := func(i int) {
		if writeSelector(w, selectors[i]); databases != nil {
			w.BulkString("databases")
			w.BulkString(databases[i])
		}
	}
	w.Map(3 + fields + min(len(limits), 1))
	w.BulkString("flags")
	w.Set(len(flags))
	for _, flag := range flags {
		w.BulkString(flag)
	}
	w.BulkString("passwords")
	w.BulkStrings(u.Passwords()...)
	writeRules(0)
	w.BulkString("selectors")
	w.Array(len(selectors) - 1)
	for i := 1; i < len(selectors); i++ {
		w.Map(fields)
		writeRules(i)
	}
	if limits != "" {
		w.BulkString("limits")
		w.BulkString(limits)
	}
	return nil
}

func writeSelector(w *resp.Writer, s users.Description) {
	for _, part := range [][2]string{{"commands", s.Commands}, {"keys", s.Keys}, {"channels", s.Channels}} {
		w.BulkString(part[0])
		w.BulkString(part[1])
	}
}

// ACL LIST
func aclList(c *engine.Context) error {
	var lines []string
	for _, u := range c.Engine.Accounts.All() {
		lines = append(lines, u.String())
	}
	return c.Reply.BulkStrings(lines...)
}

// ACL USERS
func aclUsers(c *engine.Context) error {
	var names []string
	for _, u := range c.Engine.Accounts.All() {
		names = append(names, u.Name())
	}
	return c.Reply.BulkStrings(names...)
}

// ACL WHOAMI
func aclWhoAmI(c *engine.Context) error { return c.Reply.BulkString(c.Session.UserName()) }

// ACL LOAD
func aclLoad(c *engine.Context) error {
	if err := c.Engine.Accounts.Load(c.Session); err != nil {
		return err
	}
	return c.Reply.OK()
}

// ACL SAVE
func aclSave(c *engine.Context) error {
	if err := c.Engine.Accounts.Save(); err != nil {
		return err
	}
	return c.Reply.OK()
}

// ACL DRYRUN username command [arg ...]
func aclDryRun(c *engine.Context) error {
	account := c.Engine.Accounts.Find(string(c.Args[2]))
	if account == nil {
		return resp.Error("ERR User '" + string(c.Args[2]) + "' not found")
	}
	args := c.Args[3:]
	command := c.Engine.Table.Lookup(args[0])
	if command != nil && len(command.Subcommands) > 0 && len(args) > 1 {
		command = command.Subcommand(args[1])
	}
	switch {
	case command == nil:
		return resp.Error("ERR Command '" + string(args[0]) + "' not found")
	case command.Arity > 0 && command.Arity != len(args) || len(args) < -command.Arity:
		return resp.WrongArity(command.FullName())
	}
	r := c.Engine.MayRunIn(account, c.Session.DB(), command, args)
	if r == nil || r.Why == users.Allowed {
		return c.Reply.OK()
	}
	return c.Reply.BulkString(r.Verbose())
}
