package config

import (
	"errors"
	"strings"
)

// Unset is UnsetFrom for the server itself, which may also remove the password.
func (p *Params) Unset(name string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unset(Caller{}, []string{name})
}

// UnsetFrom answers CONFIG UNSET: it gives every named setting, or none, its configured value back. The settings are then no
// longer Shared, and Rewrite leaves them alone. The error is the whole line for the client.
func (p *Params) UnsetFrom(caller Caller, names []string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	password := p.must("auth_password")
	for _, name := range names {
		if p.find(name) == password && p.configured(password).text == "" && password.value().text != "" {
			return asUnsetError(setFailed(name, errWouldRemovePassword))
		}
	}
	return p.unset(caller, names)
}

var errWouldRemovePassword = errors.New("the configuration has no password, so anybody could log in: if you want that, first set the password to the empty string")

func (p *Params) unset(caller Caller, names []string) error {
	pairs := make([]Pair, len(names))
	for i, name := range names {
		pairs[i].Name = name
	}
	changes, err := p.resolve(caller, pairs)
	if err != nil {
		return asUnsetError(err)
	}
	for i := range changes {
		c := &changes[i]
		c.next = p.configured(c.entry)
		if err := p.permitted(c.entry.key, c.old, c.next); err != nil {
			return asUnsetError(setFailed(names[i], err))
		}
	}
	if err := p.apply(changes); err != nil {
		return asUnsetError(err)
	}
	for _, c := range changes {
		c.entry.changed.Store(false)
	}
	return nil
}

// asUnsetError names CONFIG UNSET in an error of CONFIG SET.
func asUnsetError(err error) error {
	return errors.New(strings.Replace(err.Error(), "CONFIG SET", "CONFIG UNSET", 1))
}

// noteRewritten is called when the file has the changed settings. The next start would use their values, unless the
// environment or a flag overrides the file.
func (p *Params) noteRewritten() {
	for k, e := range p.entries {
		if e.changed.Load() && p.config.settings[k].origin.Layer <= LayerFile {
			e.configured = e.value()
		}
	}
}
