package console

import (
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"sync"
	"time"

	"hyperkv/cmd/hyperkv/watch"
	"hyperkv/internal/client"
)

const (
	// sessionsMax bounds the sessions. One more ends the one that was not used for the longest time, of the same
	// user if that has any.
	sessionsMax    = 64
	sessionIdleMax = 30 * time.Minute
	sessionAgeMax  = 12 * time.Hour
	// pictureFreshFor is how long a picture serves all tabs of a browser.
	pictureFreshFor = 300 * time.Millisecond
)

// A session is a login. Safe for concurrent use.
type session struct {
	id, token string
	who       *identity
	began     time.Time
	// used and idle are guarded by the mutex of the sessions.
	used time.Time
	idle *time.Timer

	looking sync.Mutex // guards the next three
	watcher *watch.Watcher
	picture *watch.Picture
	looked  time.Time

	running sync.Mutex // guards prompt
	prompt  *watch.Prompt

	mu      sync.Mutex  // guards what follows
	sockets [2]net.Conn // the latest of watcher and prompt
	ended   bool
}

func (c *Console) newSession(who *identity) *session {
	s := &session{id: rand.Text(), token: rand.Text(), who: who, began: time.Now()}
	dialer := func(index int) watch.Dialer {
		return func() (*client.Conn, error) {
			conn, socket, err := c.connect(who)
			if err != nil {
				return nil, err
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.sockets[index] = socket; s.ended {
				conn.Close()
				return nil, errNoSession
			}
			return conn, nil
		}
	}
	s.watcher, s.prompt = watch.NewWatcher(dialer(0)), watch.NewPrompt(dialer(1))
	return s
}

func (s *session) look(ctx context.Context) (*watch.Picture, error) {
	s.looking.Lock()
	defer s.looking.Unlock()
	if time.Since(s.looked) < pictureFreshFor {
		return s.picture, nil
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	picture, err := s.watcher.Look(ctx)
	if err == nil {
		s.picture, s.looked = picture, time.Now()
	}
	return picture, err
}

func (s *session) run(line string, confirmed bool) (watch.Answer, error) {
	if !s.running.TryLock() {
		return watch.Answer{}, refusal{http.StatusConflict, "Another command of this session is still running."}
	}
	defer s.running.Unlock()
	return s.prompt.Run(line, confirmed), nil
}

// hangUp ends the connections, and what waits on them.
func (s *session) hangUp() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	for _, socket := range s.sockets {
		if socket != nil {
			socket.Close()
		}
	}
}

// sessions are those that have not ended. Safe for concurrent use.
type sessions struct {
	mu     sync.Mutex
	byID   map[string]*session
	closed bool
}

// add says false when the console is closed.
func (all *sessions) add(s *session) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.closed {
		return false
	}
	if all.byID == nil {
		all.byID = map[string]*session{}
	}
	if len(all.byID) >= sessionsMax {
		all.remove(all.leastMissed(s.who.user))
	}
	all.byID[s.id] = s
	s.used, s.idle = time.Now(), time.AfterFunc(sessionIdleMax, func() { all.end(s) })
	return true
}

// leastMissed is the session that makes room for one of a user. mu is held.
func (all *sessions) leastMissed(user string) (least *session) {
	for _, s := range all.byID {
		own := s.who.user == user
		if least == nil || own && least.who.user != user || own == (least.who.user == user) && s.used.Before(least.used) {
			least = s
		}
	}
	return least
}

func (all *sessions) find(id string) *session {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byID[id]
}

func (all *sessions) use(s *session) {
	all.mu.Lock()
	defer all.mu.Unlock()
	s.used = time.Now()
	s.idle.Reset(sessionIdleMax)
}

func (all *sessions) end(s *session) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.remove(s)
}

func (all *sessions) close() {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.closed = true
	for _, s := range all.byID {
		all.remove(s)
	}
}

// remove ends a session. mu is held.
func (all *sessions) remove(s *session) {
	delete(all.byID, s.id)
	s.idle.Stop()
	s.hangUp()
}
