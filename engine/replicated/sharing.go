package replicated

import (
	"bytes"
	"maps"
	"net/url"
	"path"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/topology"
)

// sharing keeps settings, users and libraries the same on all nodes. As with keys, a command changes them at once, and
// its reply waits: until what differs from before is in the topology. Of two changes of one entry at the same time, one
// stands everywhere. Safe for concurrent use.
type sharing struct {
	*Dataset
	wake chan struct{}
	// Tickets are numbered. Those up to kept are, and the others up to failed are not.
	asked, kept, failed atomic.Uint64

	mu     sync.Mutex
	shared entries // of the topology
	known  entries // what the node had when it last agreed with that: what differs is its own news
	// publishing are the news that may be on their way to the topology, those of a failed publish too.
	// A client may have changed one back to what is known.
	publishing entries
	// configuredDefault is the default user as the node's own files define it.
	configuredDefault []byte
}

// entries are named by their kind and their escaped name. Nil is one that is not there.
type entries map[string][]byte

// The kinds, in the order in which they are adopted: a setting may change a user.
const (
	kindSetting = "setting/"
	kindUser    = "user/"
	kindLibrary = "library/"
)

// The two entries that CONFIG SET of the password changes.
const (
	keyPassword    = kindSetting + "auth_password"
	keyDefaultUser = kindUser + "default"
)

// sharingRetry is after how long news are offered again that the cluster has not confirmed.
const sharingRetry = time.Second

func (e entries) agree(other entries, key string) bool {
	return (e[key] == nil) == (other[key] == nil) && bytes.Equal(e[key], other[key])
}

func (s *sharing) start(d *Dataset) {
	s.Dataset, s.wake = d, make(chan struct{}, 1)
	s.known = s.local()
	s.configuredDefault = s.known[keyDefaultUser]
	d.running.Go(s.run)
}

// Sharing implements engine.Cluster.
func (d *Dataset) Sharing() (engine.Guarantor, error) {
	meta := 0
	if t := d.topology.Load(); t != nil {
		meta = t.Meta()
	}
	if leader, _, err := d.Leader(meta); leader == nil {
		return nil, err
	}
	return &d.sharing, nil
}

// Ticket implements engine.Guarantor.
func (s *sharing) Ticket(engine.ReadLevel) engine.Ticket {
	t := engine.Ticket{Number: s.asked.Add(1)}
	select {
	case s.wake <- struct{}{}:
	default:
	}
	return t
}

// Outcome implements engine.Guarantor.
func (s *sharing) Outcome(t engine.Ticket) (decided, kept bool) {
	kept = t.Number <= s.kept.Load()
	return kept || t.Number <= s.failed.Load(), kept
}

func (s *sharing) run() {
	for node.Tick(s.ctx, sharingRetry, s.wake) {
		asked := s.asked.Load()
		if asked == s.kept.Load() {
			continue
		}
		if err := s.publish(); err != nil {
			s.log.Warn("settings, users or libraries have changed on this node only so far", "err", err)
			s.failed.Store(asked)
		} else {
			s.kept.Store(asked)
		}
		s.engine.ClusterChanged()
	}
}

// publish puts the node's news into the topology.
func (s *sharing) publish() error {
	news := s.beginPublish()
	err := s.Change(s.ctx, func(t *topology.Topology) error {
		s.enter(news, t)
		return nil
	})
	if err == nil {
		s.confirmPublish()
	}
	return err
}

// enter puts news into a topology. A setting that was unset leaves the topology, so that each node returns to its own files;
// nil would stand for the empty value. The default user leaves with the password, unless the user has other changes.
func (s *sharing) enter(news entries, t *topology.Topology) {
	if t.Shared == nil && len(news) > 0 {
		t.Shared = entries{}
	}
	mayUnset := t.Level >= topology.ThirdLevel // which CONFIG UNSET has waited for
	for key, value := range news {
		if value != nil || !strings.HasPrefix(key, kindSetting) {
			t.Shared[key] = value
		} else if mayUnset {
			delete(t.Shared, key)
		}
	}
	if password, named := news[keyPassword]; named && password == nil && mayUnset && bytes.Equal(t.Shared[keyDefaultUser], s.configuredDefault) {
		delete(t.Shared, keyDefaultUser)
	}
}

// beginPublish returns the entries to publish. A failed publish may still reach the topology, so its entries are among them.
func (s *sharing) beginPublish() (news entries) {
	s.mu.Lock()
	defer s.mu.Unlock()
	local, news := s.local(), entries{}
	for _, some := range []entries{local, s.known, s.publishing} {
		for key := range some {
			if _, unconfirmed := s.publishing[key]; unconfirmed || !local.agree(s.known, key) {
				news[key] = local[key]
			}
		}
	}
	s.publishing = news
	return news
}

// confirmPublish is called when the topology has the entries of beginPublish.
func (s *sharing) confirmPublish() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.Copy(s.known, s.publishing)
	s.publishing = nil
	s.follow()
}

func (s *sharing) local() entries {
	all := entries{}
	for kind, texts := range map[string]map[string]string{
		kindSetting: s.o.Params.Shared(), kindUser: s.engine.Accounts.Lines(), kindLibrary: s.engine.Scripting().Libraries(),
	} {
		for name, text := range texts {
			all[kind+url.PathEscape(name)] = append([]byte{}, text...)
		}
	}
	return all
}

// adopt takes the entries of a topology.
func (s *sharing) adopt(shared entries) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !reflect.DeepEqual(shared, s.shared) {
		s.shared = shared
		s.follow()
	}
}

// follow gives the node what the topology has, except where it has news. It is called under the lock.
//
// Commands do not take that lock, so an entry may get news meanwhile. Hence only the entries that have changed in the
// topology are written, and the default user, whom auth_password changes.
func (s *sharing) follow() {
	before := s.local()
	passwordPut := s.followRemovals(before)
	for _, kind := range []string{kindSetting, kindUser, kindLibrary} {
		local := s.local()
		var failed []string
		for key, value := range s.shared {
			switch _, publishing := s.publishing[key]; {
			case !strings.HasPrefix(key, kind) || publishing || !before.agree(s.known, key):
			case s.known.agree(s.shared, key) && (!passwordPut || key != keyDefaultUser):
			case kind == kindSetting && s.o.Params.Declines(key[len(kind):], string(value)):
			case local.agree(s.shared, key):
				s.known[key] = value
			case s.put(key, value) == nil:
				s.known[key], passwordPut = value, passwordPut || key == keyPassword
			default:
				failed = append(failed, key)
			}
		}
		s.retry(failed)
	}
}

// followRemovals returns to the node's own files where the topology no longer has a setting or the default user, except
// where the node has news. It reports whether it has changed auth_password.
func (s *sharing) followRemovals(local entries) (passwordPut bool) {
	removed := func(key string) bool {
		_, shared := s.shared[key]
		_, publishing := s.publishing[key]
		return s.known[key] != nil && !shared && !publishing && local.agree(s.known, key)
	}
	for key := range s.known {
		name, isSetting := strings.CutPrefix(key, kindSetting)
		if !isSetting || !removed(key) {
			continue
		}
		if err := s.o.Params.Unset(name); err != nil {
			s.log.Error("this node cannot follow the cluster", "in", key, "err", err)
			continue
		}
		s.log.Info("a setting follows the node's configuration again", "name", name)
		delete(s.known, key)
		passwordPut = passwordPut || key == keyPassword
	}
	if s.configuredDefault != nil && removed(keyDefaultUser) && (passwordPut || !bytes.Equal(s.known[keyDefaultUser], s.configuredDefault)) {
		if err := s.put(keyDefaultUser, s.configuredDefault); err != nil {
			s.log.Error("this node cannot follow the cluster", "in", keyDefaultUser, "err", err)
		} else {
			s.known[keyDefaultUser] = s.configuredDefault
		}
	}
	return passwordPut
}

// retry is for entries that were in each other's way: a function may have gone from one library to another.
func (s *sharing) retry(keys []string) {
	for _, key := range keys {
		if strings.HasPrefix(key, kindLibrary) && s.put(key, nil) == nil {
			s.known[key] = nil
		}
	}
	for _, key := range keys {
		if err := s.put(key, s.shared[key]); err != nil {
			s.log.Error("this node cannot follow the cluster", "in", key, "err", err)
		} else {
			s.known[key] = s.shared[key]
		}
	}
}

func (s *sharing) put(key string, value []byte) error {
	kind, escaped := path.Split(key)
	name, err := url.PathUnescape(escaped)
	switch e := s.engine; {
	case err != nil:
	case kind == kindSetting:
		s.log.Info("a setting is the cluster's, whatever the node's configuration says", "name", name)
		err = e.Params.Set([]config.Pair{{Name: name, Value: string(value)}})
	case kind == kindUser && value == nil:
		e.Accounts.Remove([]string{name}, nil)
	case kind == kindUser:
		err = e.Accounts.Define(name, string(value))
	case value == nil:
		e.Scripting().RemoveLibrary(name)
	default:
		err = e.Scripting().AddLibrary(value)
	}
	return err
}
