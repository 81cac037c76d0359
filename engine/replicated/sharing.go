package replicated

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// sharing keeps settings, users, libraries and indexes the same on all nodes. A node has what its own files say, overridden by
// Topology.Shared, and only adopt writes that. A change goes through the meta group (engine/cluster_shared.go has the session's part):
//
//  1. One goroutine takes all changes that wait, as one request with a random ID.
//  2. It gives a scratch engine what the node would have under the newest topology, and runs the commands there.
//  3. It proposes the next topology, with the entries that the commands have changed and with the ID.
//  4. If another topology has come first, it goes back to step 2, unless that topology has the ID.
//  5. When the node has adopted the result, the replies are those of the last run. After a timeout the request is dropped.
//
// Safe for concurrent use.
type sharing struct {
	*Dataset
	configured entries // the users of the node's own files; immutable
	wake       chan struct{}
	scratch    *engine.Scratch // nil while there is nothing to do; owned by run

	queueMu sync.Mutex
	queue   []waitingChange
	closed  bool

	mu      sync.Mutex // held while the node's engine is written
	shared  entries    // of the adopted topology
	written entries    // what the engine has been given
	refused []string   // the keys that the engine has not taken, which each change tries again
}

type waitingChange struct {
	*engine.SharedChange
	done func(error)
}

const (
	// kindRequest, with the name of a node, is the entry that has the ID of the node's last request. No version adopts it.
	kindRequest = "request/"
	// scratchKept is for how long an unused scratch engine is kept.
	scratchKept = 10 * time.Second

	errSharingStopped resp.Error = "CLUSTERDOWN the node is stopping"
)

func (s *sharing) start(d *Dataset) {
	s.Dataset, s.wake = d, make(chan struct{}, 1)
	s.written = entriesOf(d.engine)
	s.configured = maps.Clone(s.written)
	d.running.Go(s.run)
}

// Sharing implements engine.Cluster.
func (d *Dataset) Sharing() (hasLeader bool, err error) {
	meta := 0
	if t := d.topology.Load(); t != nil {
		meta = t.Meta()
	}
	if leader, _, err := d.Leader(meta); leader == nil {
		return false, err
	}
	return true, nil
}

// Share has the cluster run a change of its settings, users or libraries. It does not block, and calls done once. After a
// resp.Error the cluster is unchanged; after any other error the change may have come about.
func (d *Dataset) Share(change *engine.SharedChange, done func(error)) {
	s := &d.sharing
	s.queueMu.Lock()
	closed := s.closed
	if !closed {
		s.queue = append(s.queue, waitingChange{change, done})
	}
	s.queueMu.Unlock()
	if closed {
		done(errSharingStopped)
		return
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// shareAndWait is Share that waits.
func (d *Dataset) shareAndWait(ctx context.Context, change *engine.SharedChange) error {
	done := make(chan error, 1)
	d.Share(change, func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// take empties the queue. With last, it takes no more changes.
func (s *sharing) take(last bool) (request []waitingChange) {
	s.queueMu.Lock()
	defer s.queueMu.Unlock()
	request, s.queue, s.closed = s.queue, nil, last
	return request
}

func (s *sharing) run() {
	defer s.dropScratch()
	for unused := (<-chan time.Time)(nil); ; {
		select {
		case <-s.wake:
			s.commit(s.take(false))
			unused = time.After(scratchKept)
		case <-unused:
			s.dropScratch()
		case <-s.ctx.Done():
			for _, change := range s.take(true) {
				change.done(errSharingStopped)
			}
			return
		}
	}
}

func (s *sharing) dropScratch() {
	if s.scratch != nil {
		s.scratch.Close()
		s.scratch = nil
	}
}

// commit is steps 2 to 5.
func (s *sharing) commit(request []waitingChange) {
	if len(request) == 0 {
		return
	}
	id, idKey := []byte(rand.Text()), kindRequest+url.PathEscape(s.files.identity.Node)
	proposed, setsSettings, level := false, false, 0
	err := s.Change(s.ctx, func(t *topology.Topology) error {
		if bytes.Equal(t.Shared[idKey], id) {
			return nil
		}
		changes, err := s.try(request, t.Shared)
		if level = s.levelOf(changes); level > max(t.Level, topology.LevelFloor) {
			return errTooNew
		}
		if len(changes) > 0 {
			s.enter(changes, t)
			t.Shared[idKey], proposed = id, true
		}
		for key := range changes {
			setsSettings = setsSettings || strings.HasPrefix(key, kindSetting)
		}
		return err
	})
	switch {
	case errors.Is(err, errTooNew): // under the newest topology, which does not have the ID
		if len(request) > 1 { // so that only the change that needs the level can fail for it
			for one := range slices.Chunk(request, 1) {
				s.commit(one)
			}
			return
		}
		if err = s.engine.RaiseLevel(s.ctx, level); err == nil {
			s.commit(request)
			return
		}
	case err != nil && proposed:
		s.log.Warn("a change of settings, users or libraries is not confirmed, and may or may not take effect", "err", err)
	case err != nil:
		err = resp.Error("CLUSTERDOWN " + err.Error())
	case setsSettings:
		s.engine.MakeRoom() // a limit may have been lowered
	}
	for _, change := range request {
		s.finish(change, err)
	}
}

// errTooNew ends an attempt whose changes need a higher feature level.
var errTooNew = errors.New("the feature level has to rise first")

// levelOf is the feature level from which all nodes can read the changes of the scratch engine. An older node would keep
// the earlier entry, and so the password or the permission that a change of a user takes away.
func (s *sharing) levelOf(changes entries) int {
	if len(changes) > 0 {
		accounts := s.scratch.Engine().Accounts
		for _, u := range accounts.All() {
			if changes[kindUser+url.PathEscape(u.Name())] != nil && accounts.Rules().NamesNewCommand(u) {
				return topology.Level
			}
		}
	}
	return topology.LevelFloor
}

func (s *sharing) finish(change waitingChange, err error) {
	if change.RanAhead {
		s.resynchronize()
	}
	change.done(err)
}

// try is step 2. It returns the entries that the commands have changed.
func (s *sharing) try(request []waitingChange, shared entries) (changes entries, err error) {
	if s.scratch == nil {
		if s.scratch, err = s.engine.NewScratch(s.o.Families); err != nil {
			return nil, err
		}
	}
	e := s.scratch.Engine()
	entriesOf(e).changesTo(s.wanted(shared, concernedKeys(request, s.configured, shared))).write(e) // adopt logs what the node cannot follow
	before := entriesOf(e)
	for _, change := range request {
		s.scratch.RunChange(change.SharedChange)
	}
	return before.changesTo(entriesOf(e)), nil
}

// concernedKeys leaves out the users that no command of a request names, so that their number does not matter to the scratch engine.
func concernedKeys(request []waitingChange, all ...entries) []string {
	keys, allUsers := []string{keyDefaultUser}, false
	for _, change := range request {
		for _, args := range change.Commands {
			switch {
			case !resp.WordIs(args[0], "ACL"):
			case resp.WordIs(args[1], "SETUSER"), resp.WordIs(args[1], "DELUSER"):
				for _, name := range args[2:] {
					keys = append(keys, kindUser+url.PathEscape(string(name)))
				}
			default:
				allUsers = true
			}
		}
	}
	for _, some := range all {
		for key := range some {
			if allUsers || !strings.HasPrefix(key, kindUser) {
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// enter puts changes into a topology. A setting that was unset leaves the topology, so that each node returns to its own files.
// The default user leaves with the password, unless the user has other changes.
func (s *sharing) enter(changes entries, t *topology.Topology) {
	if t.Shared == nil {
		t.Shared = entries{}
	}
	for key, value := range changes {
		// No node has an index or a library of its own, which nil would have to override.
		if value == nil && (strings.HasPrefix(key, kindIndex) || strings.HasPrefix(key, kindLibrary) || strings.HasPrefix(key, kindSetting)) {
			delete(t.Shared, key)
		} else {
			t.Shared[key] = value
		}
	}
	if password, named := changes[keyPassword]; named && password == nil && bytes.Equal(t.Shared[keyDefaultUser], s.configured[keyDefaultUser]) {
		delete(t.Shared, keyDefaultUser)
	}
}

// wanted is what the node is to have of some keys, under a topology with these shared entries.
func (s *sharing) wanted(shared entries, keys []string) entries {
	all := s.configured.only(keys)
	for key, value := range shared.only(keys) {
		name, isSetting := strings.CutPrefix(key, kindSetting)
		if isSetting && !s.o.Params.Declines(name, string(value)) || strings.HasPrefix(key, kindUser) || strings.HasPrefix(key, kindLibrary) || strings.HasPrefix(key, kindIndex) {
			all[key] = value
		}
	}
	if password := all[keyPassword]; password != nil && shared[keyDefaultUser] == nil { // 0.3.0 may have shared only the setting
		all[keyDefaultUser] = []byte(s.engine.Accounts.LineWithPassword(string(s.configured[keyDefaultUser]), string(password)))
	}
	return all
}

// adopt takes the entries of a topology. It writes only those that have changed, and so spares commands that have run ahead.
func (s *sharing) adopt(shared entries) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if changed := topology.ChangedKeys(s.shared, shared); changed != nil {
		s.shared = shared
		s.follow(s.written, slices.Concat(changed, s.refused, []string{keyPassword, keyDefaultUser}))
	}
}

// resynchronize takes back what commands have done ahead and the cluster has not.
func (s *sharing) resynchronize() {
	s.mu.Lock()
	defer s.mu.Unlock()
	has := entriesOf(s.engine)
	var keys []string
	for _, some := range []entries{has, s.configured, s.shared} {
		keys = slices.AppendSeq(keys, maps.Keys(some))
	}
	s.follow(has, keys)
}

// follow brings some keys of the node's engine from some entries to the wanted ones. It is called under the lock.
func (s *sharing) follow(from entries, keys []string) {
	to := s.wanted(s.shared, keys)
	s.refused = nil
	for key, err := range from.only(keys).changesTo(to).write(s.engine) {
		s.log.Error("this node cannot follow the cluster", "in", key, "err", err)
		to[key], s.refused = from[key], append(s.refused, key)
	}
	for _, key := range keys {
		if s.written[key] = to[key]; to[key] == nil && (strings.HasPrefix(key, kindIndex) || strings.HasPrefix(key, kindLibrary)) {
			delete(s.written, key)
		}
	}
}
