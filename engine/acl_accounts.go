package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"hyperkv/engine/internal/users"
	"hyperkv/internal/config"
	"hyperkv/internal/replace"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
)

// Accounts are the users of a server, with where they come from and where they are kept. Safe for
// concurrent use.
type Accounts struct {
	*users.Accounts
	engine      *Engine
	catalogue   *users.Catalogue
	allChannels *atomic.Int64
	file        string // of the users, "" if they are in the configuration
	// saving is held by whoever writes or reads the file.
	saving sync.Mutex
	// warned says that warnOfPeerPorts has.
	warned     atomic.Bool
	restricted restrictedUsers
}

// newAccounts makes the users that the configuration names.
func newAccounts(e *Engine) (*Accounts, error) {
	p := e.Params
	commands := make([]users.Command, len(e.Table.all))
	for i, c := range e.Table.all {
		if c.Ruled() != c {
			continue
		}
		commands[i].Name = c.fullName
		for _, category := range c.ACLCategories() {
			commands[i].Categories |= users.CategoryNamed(category)
		}
		commands[i].ForbiddenBy = c.disownedCategories()
		commands[i].IsNew = c.Since == "HyperKV "+topology.LevelRelease
	}
	a := &Accounts{
		engine: e, catalogue: users.NewCatalogue(commands),
		allChannels: p.Int64("acl-pubsub-default"), file: p.String("aclfile"),
	}
	a.Accounts = users.NewAccounts(a.Rules())
	a.setPassword(p.String("requirepass"))
	p.OnChange("requirepass", a.passwordChanges())
	lines := p.String("users")
	switch {
	case lines != "" && a.file != "":
		return nil, errors.New("there are users in the configuration, and there is an aclfile: define them in one of the two")
	case lines != "":
		all, err := a.configured(lines)
		if err != nil {
			return nil, err
		}
		a.Replace(all)
	case a.file != "":
		if err := a.Load(nil); err != nil {
			return nil, err
		}
	}
	for _, u := range a.All() {
		if !u.Enabled() {
			e.Log.Info("a user is disabled: there is no 'on' in its rules", "user", u.Name())
		}
	}
	a.warnOfPeerPorts()
	return a, nil
}

// configured makes the users that are in the configuration. The error names all rules that are wrong.
func (a *Accounts) configured(lines string) (all []*users.User, err error) {
	for line := range strings.SplitSeq(lines, "\n") {
		words := strings.Split(line, " ") // other white space, such as U+00A0, is part of a word
		name := words[1]
		rules, unmatched, ok := users.Join(words[2:])
		if !ok {
			err = errors.Join(err, fmt.Errorf("user %s: Unmatched parenthesis in acl selector starting at '%s'", name, unmatched))
			continue
		}
		u, wrong := a.Rules().Change(a.Rules().New(name), rules)
		if mistake := new(users.Mistake); errors.As(wrong, &mistake) {
			err = errors.Join(err, fmt.Errorf("user %s: %s: %w", name, mistake.Rule, mistake.Why))
		} else {
			err = errors.Join(err, a.engine.checkUser(nil, u, nil))
		}
		all = append(all, u)
	}
	return all, err
}

// Rules are what rules mean on this server at the moment.
func (a *Accounts) Rules() users.Rules {
	return users.Rules{Commands: a.catalogue, AllChannels: a.allChannels.Load() == 0} // the first of its words
}

// Free says that clients need not say who they are: the default user needs no password.
func (a *Accounts) Free() bool {
	u := a.Default().User()
	return u.Enabled() && u.NoPassword()
}

// setPassword gives the default user the password of requirepass.
func (a *Accounts) setPassword(password string) {
	_, _ = a.Change(users.DefaultName, func(u *users.User) (*users.User, error) {
		return a.Rules().SetPassword(u, password), nil
	})
}

// passwordChanges follows requirepass.
func (a *Accounts) passwordChanges() func(password string) error {
	var before *users.User
	return func(password string) error {
		if before != nil && password == a.engine.Params.String("requirepass") {
			// It is taken back, because another setting was refused. The user may have had
			// other passwords.
			_, _ = a.Change(users.DefaultName, func(*users.User) (*users.User, error) { return before, nil })
		} else {
			before = a.Default().User()
			a.setPassword(password)
		}
		a.engine.config.PinPeerPasswords(a.engine.Params)
		a.warnOfOpenDefault()
		a.note()
		return nil
	}
}

// Set applies rules to a user, who begins to exist if there is none of that name. by is who asks
// for it.
func (a *Accounts) Set(name string, rules []string, by *Session) error {
	account := a.Find(name)
	return a.change(name, by, func(u *users.User) (*users.User, error) {
		if u == nil {
			u = a.Rules().New(name)
		}
		u, err := a.Rules().Change(u, rules)
		if err != nil {
			return nil, err
		}
		return u, a.engine.checkUser(account, u, by)
	})
}

func (a *Accounts) change(name string, by *Session, change func(*users.User) (*users.User, error)) error {
	losesChannels := false
	account, err := a.Change(name, func(old *users.User) (*users.User, error) {
		u, err := change(old)
		losesChannels = err == nil && old != nil && !a.engine.keepsSubscriptions(u, old)
		return u, err
	})
	if err != nil {
		return err
	}
	a.engine.reviewUsers(account)
	a.revoke(by, account, losesChannels)
	a.note()
	return nil
}

// accounts returns the accounts of all users.
func (a *Accounts) accounts() (all []*users.Account) {
	for _, u := range a.All() {
		if account := a.Find(u.Name()); account != nil {
			all = append(all, account)
		}
	}
	return all
}

// Lines are the rules of all users, by name.
func (a *Accounts) Lines() map[string]string {
	lines := map[string]string{}
	for _, u := range a.All() {
		lines[u.Name()] = lineOf(u)
	}
	return lines
}

// Define makes a user what one of these says.
func (a *Accounts) Define(name, line string) error {
	rules, unmatched, ok := users.Join(strings.Split(line, " "))
	if !ok {
		return fmt.Errorf("unmatched parenthesis at %q", unmatched)
	}
	return a.change(name, nil, func(*users.User) (*users.User, error) { return a.Rules().Change(a.Rules().New(name), rules) })
}

// LineWithPassword returns a line of the default user as requirepass changes it.
func (a *Accounts) LineWithPassword(line, password string) string {
	rules, _, _ := users.Join(strings.Split(line, " "))
	u, err := a.Rules().Change(a.Rules().New(users.DefaultName), rules)
	if err != nil {
		return line // for Define to refuse
	}
	return lineOf(a.Rules().SetPassword(u, password))
}

func lineOf(u *users.User) string { return strings.TrimPrefix(u.String(), "user "+u.Name()+" ") }

// Remove deletes users, ends the connections of their clients, and returns how many users there
// were.
func (a *Accounts) Remove(names []string, by *Session) int {
	deleted := a.Delete(names...)
	a.dismiss(deleted, by)
	a.engine.reviewUsers(deleted...)
	a.note()
	return len(deleted)
}

// dismiss ends the connections of clients whose users are gone, and the ownership of those users.
func (a *Accounts) dismiss(deleted []*users.Account, by *Session) {
	defer a.engine.endOwnership(deleted)
	for _, account := range deleted {
		for _, s := range a.engine.clients.of(account) {
			if s == by || !s.cluster.killAfterSharedChange() {
				s.Kill(by)
			}
		}
	}
}

// note has CONFIG REWRITE write the users as they are then, unless they have a file of their own.
func (a *Accounts) note() {
	a.warnOfPeerPorts()
	if a.file == "" {
		a.engine.Params.NoteLater("users", a.setting)
	}
}

// setting is the value of the setting users. The default user is left out as long as requirepass says
// all of him.
func (a *Accounts) setting() string {
	r := a.Rules()
	plain := r.SetPassword(r.Default(), a.engine.Params.String("requirepass")).String()
	var lines []string
	for _, u := range a.All() {
		if line := u.String(); line != plain {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

const (
	// userFileBytesMax bounds the file of users.
	userFileBytesMax = 64 << 20

	errNoUserFile = resp.Error("ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration.")
	errUserSave   = resp.Error("ERR There was an error trying to save the ACLs. Please check the server logs for more information")
)

// Load reads the file of users. All users are then as it says, or none has changed. Clients whose
// users are not in it any more are disconnected.
func (a *Accounts) Load(by *Session) error {
	if a.file == "" {
		return errNoUserFile
	}
	a.saving.Lock()
	defer a.saving.Unlock()
	text, err := config.ReadText(a.file, userFileBytesMax)
	if err != nil {
		return fmt.Errorf("Error loading ACLs, opening file '%s': %s", a.file, config.Reason(err))
	}
	all, err := a.Rules().Read(a.file, string(text))
	if err != nil {
		return fmt.Errorf("%wWARNING: ACL errors detected, no change to the previously active ACL rules was performed", err)
	}
	if !slices.ContainsFunc(all, func(u *users.User) bool { return u.Name() == users.DefaultName }) {
		// Redis lets everybody in then, whatever requirepass says.
		all = append(all, a.Rules().SetPassword(a.Rules().Default(), a.engine.Params.String("requirepass")))
	}
	for _, u := range all {
		if err := a.engine.checkUser(a.Find(u.Name()), u, by); err != nil {
			return err
		}
	}
	deleted := a.Replace(all)
	a.dismiss(deleted, by)
	a.engine.reviewUsers(append(a.accounts(), deleted...)...)
	a.revoke(by, nil, true)
	a.warnOfPeerPorts()
	return nil
}

// Save writes the users into their file.
func (a *Accounts) Save() error {
	if a.file == "" {
		return errNoUserFile
	}
	a.saving.Lock()
	defer a.saving.Unlock()
	before, _ := config.ReadText(a.file, userFileBytesMax) // for its comments
	text := users.Rewrite(a.All(), string(before))
	if len(text) > userFileBytesMax {
		return resp.Error(fmt.Sprintf("ERR The users take more than %d bytes, which is the most that an ACL file may have", userFileBytesMax))
	}
	if err := replace.Text(a.file, []byte(text)); err != nil {
		a.engine.Log.Error("the users were not saved", "file", a.file, "err", err)
		return errUserSave
	}
	return nil
}

// Account is who the client is. It is nil for one inside the process that has not said otherwise:
// it may do everything. Safe for concurrent use.
func (s *Session) Account() *users.Account { return s.info.account.Load() }

// UserOf is the user of the client for which a command runs. It is nil if the command has no such client.
func UserOf(c *shard.Call) *users.User {
	if c.Client != nil {
		if s, is := c.Client.Session.(*Session); is {
			return s.Account().User()
		}
	}
	return nil
}

// UserName is the name of the client's user. Safe for concurrent use.
func (s *Session) UserName() string {
	if a := s.info.account.Load(); a != nil {
		return a.Name()
	}
	return users.DefaultName
}

// Login makes the client somebody who has proved who he is.
func (s *Session) Login(account *users.Account) {
	s.engine.clients.setAccount(s, account)
	s.authenticated = true
	s.cluster.noteLogin(true)
	s.tracking.noteLogin()
	killIfForbidden(s, s) // the rules may have changed since TryLogin has looked
}

// arrive makes the client the default user, as which it begins.
func (s *Session) arrive() {
	s.engine.clients.setAccount(s, s.engine.Accounts.Default())
	s.cluster.noteLogin(false)
	s.authenticated = s.engine.Accounts.Free() && s.refuseStranger() == nil
}

// identify makes the client the first of these users who is there and may log in. If nobody is, it
// stays the default user. An error means that the user has too many connections.
func (s *Session) identify(names []string) error {
	if len(names) > 0 && s.refuseStranger() != nil {
		return nil
	}
	for _, name := range names {
		if account := s.engine.Accounts.Find(name); account != nil && account.User().Enabled() {
			return s.TryLogin(account)
		}
	}
	if len(names) > 0 {
		s.engine.Refusals.Add(s, &Refusal{Why: users.NoCertificateUser, User: names[len(names)-1]}, AtTop)
	}
	return nil
}

// unlimited says that nobody need look at what the client does.
func (s *Session) unlimited() bool {
	a := s.info.account.Load()
	return s.authenticated && (a == nil || a.User().Everything()) && !s.cluster.hasProvisionalLogin()
}
