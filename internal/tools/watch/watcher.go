package watch

import (
	"context"
	"errors"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/resp"
)

// A Dialer opens a connection on which the user is logged in.
type Dialer func() (*client.Conn, error)

// A Watcher makes pictures of one server. Owned by one goroutine at a time.
type Watcher struct {
	dial Dialer
	conn *client.Conn // nil until the next look
	// broken is what has happened to the connection during this look.
	broken error
	// refused are the commands that the user may not run. They are asked for seldom: each time is in ACL LOG.
	refused map[string]refusal

	before  *reading
	history history
	hot     hotKeys
	walks   map[int]*walk // by database
	clients clientList
}

type refusal struct {
	problem string
	until   time.Time
}

const (
	// Patience is how long the server may be silent.
	Patience = 5 * time.Second
	// lookReplyBytesMax bounds a reply, of which CLIENT LIST has the longest.
	lookReplyBytesMax = 16 << 20
	refusedFor        = 30 * time.Second
	// firstInterval is the least time between the two readings of the first look.
	firstInterval = 200 * time.Millisecond
)

// NewWatcher returns one that connects when it first looks.
func NewWatcher(dial Dialer) *Watcher {
	return &Watcher{dial: dial, refused: map[string]refusal{}, walks: map[int]*walk{}}
}

// Close ends the connection. A later look opens another.
func (w *Watcher) Close() {
	if w.conn != nil {
		w.conn.Close()
		w.conn = nil
	}
}

// Look makes a picture, which takes up to half a second. Rates are those since the last look. An error means
// that the server was not reached.
func (w *Watcher) Look(ctx context.Context) (*Picture, error) {
	if err := w.connect(); err != nil {
		return nil, err
	}
	first := w.before == nil
	if first {
		w.before = w.read()
	}
	hot, hotProblem := w.sampleHot(first)
	if first {
		select {
		case <-time.After(firstInterval - time.Since(w.before.at)):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	now := w.read()
	c := newChange(w.before, now)
	w.hot.add(hot, c.commandRate())

	p := &Picture{Name: Printable(now.info["node_id"]), Node: now.info["cluster_enabled"] == "1", Facts: facts(now.info), Alerts: alerts(now.info)}
	hotKeys, shards, slow := w.hot.panel(hotProblem), c.shards(), w.slow(now.info)
	types, sizes, big := w.keys(now)
	p.Views = []View{
		{"overview", "Overview", []Panel{c.commands(), hotKeys, slow, shards}},
		{"keys", "Keys", []Panel{types, sizes, hotKeys, big, databases(now)}},
		{"clients", "Clients", []Panel{w.clientPanel(now.info), slow}},
		{"cluster", "Cluster", append(w.others(now, p), shards)},
	}
	if err := w.broken; err != nil {
		w.Close()
		w.before = nil
		return nil, err
	}
	w.before = now
	p.Times, p.Figures = w.history.add(now.at, c.figures())
	return p, nil
}

func (w *Watcher) connect() (err error) {
	if w.conn != nil && w.conn.Quiet() {
		return nil
	}
	w.Close()
	if w.conn, err = w.dial(); err != nil {
		return err
	}
	w.broken = nil
	clear(w.refused)
	w.conn.SetPatience(Patience)
	w.conn.SetReplyBytesMax(lookReplyBytesMax)
	// HELLO needs no permission, unlike CLIENT SETNAME. Without the name, only the slow log is worse.
	w.ask("HELLO", "2", "SETNAME", client.WatcherName)
	return nil
}

// ask runs a command, and returns its reply, which is valid until the next, or what to tell the user.
func (w *Watcher) ask(command string, args ...string) (v resp.Value, problem string) {
	if w.broken != nil {
		return v, Printable(w.broken.Error())
	}
	if r := w.refused[command]; time.Now().Before(r.until) {
		return v, r.problem
	}
	v, err := w.conn.Do(append(strings.Fields(command), args...)...)
	if err == nil {
		return v, ""
	}
	problem = Printable(err.Error())
	switch answer, answered := errors.AsType[resp.Error](err); {
	case !answered, strings.HasPrefix(string(answer), "NOAUTH"), strings.HasPrefix(string(answer), "DENIED"),
		strings.HasPrefix(string(answer), "ERR max number of clients"):
		w.broken = err
	case strings.HasPrefix(string(answer), "ERR unknown"):
		problem = "This server has no " + command + "."
		fallthrough
	case strings.HasPrefix(string(answer), "NOPERM"):
		w.refused[command] = refusal{problem, time.Now().Add(refusedFor)}
	}
	return resp.Value{}, problem
}
