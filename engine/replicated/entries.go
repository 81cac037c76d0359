package replicated

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"hyperkv/engine"
	"hyperkv/engine/internal/indexes"
	"hyperkv/engine/internal/keyless"
	"hyperkv/internal/config"
	"hyperkv/internal/rdb"
)

// entries are settings, users, libraries and indexes, as Topology.Shared has them. Each is named by its kind and its escaped name. Nil is
// an entry that is not there.
type entries map[string][]byte

// The kinds, in the order in which they are written: a setting may change a user.
const (
	kindSetting = "setting/"
	kindUser    = "user/"
	kindLibrary = "library/"
	kindIndex   = "index/" // see indexentries.go
)

// The two entries that CONFIG SET of the password changes, always in one topology. The user says who may log in. The setting is
// for CONFIG GET.
const (
	keyPassword    = kindSetting + "auth_password"
	keyDefaultUser = kindUser + "default"
)

// entriesOf returns what an engine has. Of the settings, these are the ones that CONFIG SET has named.
func entriesOf(e *engine.Engine) entries {
	all := entries{}
	for kind, texts := range map[string]map[string]string{
		kindSetting: e.Params.Shared(), kindUser: e.Accounts.Lines(), kindLibrary: e.Scripting().Libraries(),
	} {
		for name, text := range texts {
			all[kind+url.PathEscape(name)] = append([]byte{}, text...)
		}
	}
	for _, x := range indexes.All(e.Shards) {
		all.putIndex(x)
	}
	return all
}

// keyless returns the libraries and indexes among the entries.
func (all entries) keyless() (s keyless.State, err error) {
	byIndex := all.byIndex()
	for _, key := range slices.Sorted(maps.Keys(all)) {
		switch {
		case all[key] == nil:
		case strings.HasPrefix(key, kindLibrary):
			s.Libraries = append(s.Libraries, all[key])
		case byIndex[key] != nil:
			x, err := byIndex[key].appliedTo(rdb.Index{})
			if err != nil {
				return s, fmt.Errorf("the topology's %.128s: %w", key, err)
			}
			s.Indexes = append(s.Indexes, x)
		}
	}
	return s, nil
}

// only returns the entries of some keys.
func (all entries) only(keys []string) entries {
	some := entries{}
	for _, key := range keys {
		if value, has := all[key]; has {
			some[key] = value
		}
	}
	return some
}

// changesTo returns the entries that another set has otherwise, or lacks.
func (from entries) changesTo(to entries) entries {
	changes := entries{}
	for _, some := range []entries{from, to} {
		for key := range some {
			if (from[key] == nil) != (to[key] == nil) || !bytes.Equal(from[key], to[key]) {
				changes[key] = to[key]
			}
		}
	}
	if _, changed := changes[keyPassword]; changed {
		changes[keyDefaultUser] = to[keyDefaultUser]
	}
	return changes
}

// write gives an engine some entries, and returns why it could not take each of the others.
func (changes entries) write(e *engine.Engine) (refused map[string]error) {
	refused = map[string]error{}
	for _, kind := range []string{kindSetting, kindUser, kindLibrary} {
		var failed []string
		// The default user comes first, or the node would warn of tenants beside a default user that is about to be locked.
		if value, changed := changes[keyDefaultUser]; changed && kind == kindUser && writeEntry(e, keyDefaultUser, value) != nil {
			failed = append(failed, keyDefaultUser)
		}
		for key, value := range changes {
			if strings.HasPrefix(key, kind) && key != keyDefaultUser && writeEntry(e, key, value) != nil {
				failed = append(failed, key)
			}
		}
		// Entries may have been in each other's way: a function may have gone from one library to another.
		for _, key := range failed {
			if kind == kindLibrary {
				_ = writeEntry(e, key, nil) // the name fails again below
			}
		}
		for _, key := range failed {
			if err := writeEntry(e, key, changes[key]); err != nil {
				refused[key] = err
			}
		}
	}
	changes.writeIndexes(e, refused)
	return refused
}

func writeEntry(e *engine.Engine, key string, value []byte) error {
	kind, escaped := path.Split(key)
	name, err := url.PathUnescape(escaped)
	switch {
	case err != nil:
		return fmt.Errorf("its name: %w", err)
	case kind == kindSetting && value == nil:
		e.Log.Info("a setting follows the node's configuration again", "name", name)
		return e.Params.Unset(name)
	case kind == kindSetting:
		e.Log.Info("a setting is the cluster's, whatever the node's configuration says", "name", name)
		return e.Params.Set([]config.Pair{{Name: name, Value: string(value)}})
	case key == keyDefaultUser && value == nil:
		return errors.New("the default user cannot be removed")
	case kind == kindUser && value == nil:
		e.Accounts.Remove([]string{name}, nil)
	case kind == kindUser:
		return e.Accounts.Define(name, string(value))
	case value == nil:
		e.Scripting().RemoveLibrary(name)
	default:
		return e.Scripting().AddLibrary(value)
	}
	return nil
}
