package console

import (
	"context"
	"crypto/rand"
	"net/http"
	"sync"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/tools/console/internal/browse"
	"hyperkv/internal/tools/watch"
)

const (
	// sessionsMax bounds the sessions. One more ends the one that was not used for the longest time, of the same
	// user if that has any.
	sessionsMax    = 64
	sessionIdleMax = 30 * time.Minute
	sessionAgeMax  = 12 * time.Hour
	// pictureFreshFor is how long a picture serves all tabs of a browser.
	pictureFreshFor = 300 * time.Millisecond
	// clientsMax bounds the requests of a session that have connections of their own. Further requests wait.
	clientsMax = 3
	// clientTimeMax bounds each of those requests.
	clientTimeMax = 20 * time.Second
)

// A session is a login. Safe for concurrent use.
type session struct {
	id, token string
	console   *Console
	who       *identity
	began     time.Time
	// ctx is cancelled when the session ends, which closes its connections.
	ctx    context.Context
	cancel context.CancelFunc
	// clients has a token for each request that has a browse.Client.
	clients chan struct{}
	// transferring has a token while the session uploads, downloads or decodes a value.
	transferring chan struct{}
	nodes        *watch.ClusterWatcher
	tails        tails
	// used and idle are guarded by the mutex of the sessions.
	used time.Time
	idle *time.Timer

	looking sync.Mutex // guards the next three
	watcher *watch.Watcher
	picture *watch.Picture
	looked  time.Time

	prompts prompts
}

func (c *Console) newSession(who *identity) *session {
	s := &session{id: rand.Text(), token: rand.Text(), console: c, who: who, began: time.Now(), clients: make(chan struct{}, clientsMax),
		transferring: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.nodes = watch.NewClusterWatcher(func(node string) (*client.Conn, error) { return c.server.ConnectNode(s.ctx, node, who.user, 0) })
	s.watcher = watch.NewWatcher(s.dialer(s.ctx))
	return s
}

// dialer is for an owner that has one connection at a time. The latest connection is closed when ctx ends.
func (s *session) dialer(ctx context.Context) watch.Dialer {
	forget := func() bool { return false }
	return func() (*client.Conn, error) {
		conn, socket, err := s.console.connect(s.who)
		if err != nil {
			return nil, err
		}
		if ctx.Err() != nil {
			conn.Close()
			return nil, errNoSession
		}
		forget()
		forget = context.AfterFunc(ctx, func() { socket.Close() })
		return conn, nil
	}
}

func (s *session) look(ctx context.Context, _ struct{}) (*watch.Picture, error) {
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

// allows reports whether the session's user may run a command.
func (s *session) allows(args ...string) bool {
	return s.console.server.Refusal(s.who.user, args...) == nil
}

// withClient gives a function connections of its own, which end with the request or with the session.
func withClient[Request, Answer any](f func(*browse.Client, Request) (Answer, error)) func(*session, context.Context, Request) (Answer, error) {
	return func(s *session, ctx context.Context, q Request) (none Answer, err error) {
		ctx, cancel := context.WithTimeout(ctx, clientTimeMax)
		defer cancel()
		defer context.AfterFunc(s.ctx, cancel)()
		select {
		case s.clients <- struct{}{}:
			defer func() { <-s.clients }()
		case <-ctx.Done():
			return none, refusal{http.StatusTooManyRequests, "Other requests of this session are still running."}
		}
		server := s.console.server
		return f(browse.NewClient(ctx, browse.Target{
			Cluster: server.Cluster(), Site: server.Site(), Locate: server.Locate, Allows: s.allows,
			Dial: func() (*client.Conn, error) {
				conn, _, err := s.console.connect(s.who)
				return conn, err
			},
			DialNode: func(node string, database int) (*client.Conn, error) {
				return server.ConnectNode(ctx, node, s.who.user, database)
			},
		}), q)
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

func (all *sessions) isClosed() bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.closed
}

// remove ends a session. mu is held.
func (all *sessions) remove(s *session) {
	delete(all.byID, s.id)
	s.idle.Stop()
	s.cancel()
}
