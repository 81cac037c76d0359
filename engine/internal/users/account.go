package users

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// An Account is a name and the user that it stands for at the moment. Safe for concurrent use.
type Account struct {
	name string
	user atomic.Pointer[User]
}

// Name is the name of the user.
func (a *Account) Name() string { return a.name }

// User is who the name stands for now. When the user was deleted, it is somebody who may do nothing. A nil account,
// which may do everything, has a nil user.
func (a *Account) User() *User {
	if a == nil {
		return nil
	}
	return a.user.Load()
}

// Accounts are all users of a server. Safe for concurrent use; changes stand in a row.
type Accounts struct {
	nobody   *User    // who an account stands for once it is deleted
	standard *Account // of the default user, which is always there

	mu     sync.Mutex
	byName map[string]*Account
}

// NewAccounts begins with the default user.
func NewAccounts(r Rules) *Accounts {
	a := &Accounts{byName: map[string]*Account{}}
	a.nobody = Rules{Commands: r.Commands}.New("")
	a.nobody.passwords = make([]Hash, 1) // as many as most people have
	a.standard = a.put(r.Default())
	return a
}

// put gives a name a user. mu is held, or nobody knows the accounts yet.
func (a *Accounts) put(u *User) *Account {
	account := a.byName[u.name]
	if account == nil {
		account = &Account{name: u.name}
		a.byName[u.name] = account
	}
	account.user.Store(u)
	return account
}

// Default is the account of the default user.
func (a *Accounts) Default() *Account { return a.standard }

// Find returns the account of that name, nil if there is none.
func (a *Accounts) Find(name string) *Account {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byName[name]
}

// Login returns the account of that name if this is one of its passwords, nil if not. A name that
// does not exist is looked at for as long as any other.
func (a *Accounts) Login(name string, password []byte) *Account {
	account := a.Find(name)
	u := a.nobody
	if account != nil {
		u = account.User()
	}
	if !u.Accepts(password) {
		return nil
	}
	return account
}

// Count returns the number of users.
func (a *Accounts) Count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.byName)
}

// All returns all users in the order of their names.
func (a *Accounts) All() []*User {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.all()
}

func (a *Accounts) all() []*User {
	all := make([]*User, 0, len(a.byName))
	for _, account := range a.byName {
		all = append(all, account.User())
	}
	slices.SortFunc(all, func(u, v *User) int { return strings.Compare(u.name, v.name) })
	return all
}

// Change puts another user in the place of the one with that name, who is nil if there is none.
// Nothing changes if change returns an error. Nobody else changes anything meanwhile.
func (a *Accounts) Change(name string, change func(old *User) (*User, error)) (account *Account, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var old *User
	if account := a.byName[name]; account != nil {
		old = account.User()
	}
	u, err := change(old)
	if err != nil {
		return nil, err
	}
	return a.put(u), nil
}

// Delete removes users, of whom the default user is none, and returns the accounts that there
// were.
func (a *Accounts) Delete(names ...string) (deleted []*Account) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range names {
		if account := a.byName[name]; account != nil && account != a.standard {
			deleted = append(deleted, account)
			a.drop(account)
		}
	}
	return deleted
}

func (a *Accounts) drop(account *Account) {
	delete(a.byName, account.name)
	account.user.Store(a.nobody)
}

// Replace makes these all users that there are, and returns the accounts of those who are not among
// them any more. The default user is one of them.
func (a *Accounts) Replace(all []*User) (deleted []*Account) {
	a.mu.Lock()
	defer a.mu.Unlock()
	stays := make(map[string]bool, len(all))
	for _, u := range all {
		stays[u.name] = true
		a.put(u)
	}
	for name, account := range a.byName {
		if !stays[name] && account != a.standard {
			deleted = append(deleted, account)
			a.drop(account)
		}
	}
	return deleted
}
