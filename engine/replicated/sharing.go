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
}

// entries are named by their kind and their escaped name. Nil is one that is not there.
type entries map[string][]byte

// The kinds, in the order in which they are adopted: a setting may change a user.
const (
	kindSetting = "setting/"
	kindUser    = "user/"
	kindLibrary = "library/"
)

// sharingRetry is after how long news are offered again that the cluster has not confirmed.
const sharingRetry = time.Second

func (e entries) agree(other entries, key string) bool {
	return (e[key] == nil) == (other[key] == nil) && bytes.Equal(e[key], other[key])
}

func (s *sharing) start(d *Dataset) {
	s.Dataset, s.wake = d, make(chan struct{}, 1)
	s.known = s.local()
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
	s.mu.Lock()
	local, news := s.local(), entries{}
	for _, some := range []entries{local, s.known} {
		for key := range some {
			if !local.agree(s.known, key) {
				news[key] = local[key]
			}
		}
	}
	s.mu.Unlock()
	err := s.Change(s.ctx, func(t *topology.Topology) error {
		if t.Shared == nil && len(news) > 0 {
			t.Shared = entries{}
		}
		maps.Copy(t.Shared, news)
		return nil
	})
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		maps.Copy(s.known, news)
		s.follow()
	}
	return err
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
func (s *sharing) follow() {
	before := s.local()
	for _, kind := range []string{kindSetting, kindUser, kindLibrary} {
		local := s.local()
		var failed []string
		for key, value := range s.shared {
			switch {
			case !strings.HasPrefix(key, kind) || !before.agree(s.known, key):
			case kind == kindSetting && s.o.Params.Declines(key[len(kind):], string(value)):
			case local.agree(s.shared, key) || s.put(key, value) == nil:
				s.known[key] = value
			default:
				failed = append(failed, key)
			}
		}
		s.retry(failed)
	}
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
