package console

import (
	"crypto/rand"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"
)

// A backDoor is how a browser shows that it is on this machine. Its address does not: a proxy or a tunnel
// makes anybody come from loopback, with any headers. But those lead to the admin port only. So another port
// is opened on loopback for a moment, and whoever reaches that is given a pass. Safe for concurrent use.
type backDoor struct {
	mu     sync.Mutex   // guards what follows
	server *http.Server // nil while it is shut
	url    string
	pass   string
	until  time.Time
	closed bool // for good
}

// backDoorOpenFor is how long it stays open after it was last asked for.
const backDoorOpenFor = 10 * time.Second

// open returns its URL, or "" if it cannot be opened. Only pages from loopback and the given port get the pass.
func (d *backDoor) open(pagePort string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.until = time.Now().Add(backDoorOpenFor)
	if d.server != nil || d.closed {
		return d.url
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return ""
	}
	pass := rand.Text()
	server := &http.Server{ReadTimeout: backDoorOpenFor, MaxHeaderBytes: 16 << 10, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		origin, err := url.Parse(r.Header.Get("Origin"))
		if err != nil || r.Method != http.MethodPost || !isLoopback(origin.Host) || origin.Port() != pagePort {
			http.Error(w, "this is for the console's own page", http.StatusForbidden)
			return
		}
		w.Header().Set("Access-Control-Allow-Origin", origin.String())
		w.Header().Set("Cache-Control", "no-store")
		_, _ = io.WriteString(w, pass)
	})}
	go func() { _ = server.Serve(listener) }() // until it is shut
	d.server, d.url, d.pass = server, "http://"+listener.Addr().String()+"/", pass
	time.AfterFunc(backDoorOpenFor, d.expire)
	return d.url
}

func (d *backDoor) expire() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if left := time.Until(d.until); left > 0 && !d.closed {
		time.AfterFunc(left, d.expire)
		return
	}
	d.shut()
}

func (d *backDoor) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	d.shut()
}

// shut ends the port and its pass. mu is held.
func (d *backDoor) shut() {
	if d.server != nil {
		d.server.Close()
	}
	d.server, d.url, d.pass = nil, "", ""
}

// gave says that a pass is the one of the open door.
func (d *backDoor) gave(pass string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return pass != "" && same(pass, d.pass)
}
