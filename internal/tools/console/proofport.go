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

// A proofPort is how a browser shows that it is on this machine. Its address does not: a proxy or a tunnel
// makes anybody come from loopback, with any headers. But those lead to the admin port only. So another port
// is opened on loopback for a moment, and whoever reaches that is given a pass. Safe for concurrent use.
type proofPort struct {
	mu     sync.Mutex   // guards what follows
	server *http.Server // nil while it is shut
	url    string
	pass   string
	until  time.Time
	closed bool // for good
}

// proofPortOpenFor is how long it stays open after it was last asked for.
const proofPortOpenFor = 10 * time.Second

// open returns its URL, or "" if it cannot be opened. Only pages from loopback and the given port get the pass.
func (p *proofPort) open(pagePort string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.until = time.Now().Add(proofPortOpenFor)
	if p.server != nil || p.closed {
		return p.url
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return ""
	}
	pass := rand.Text()
	server := &http.Server{ReadTimeout: proofPortOpenFor, MaxHeaderBytes: 16 << 10, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
	p.server, p.url, p.pass = server, "http://"+listener.Addr().String()+"/", pass
	time.AfterFunc(proofPortOpenFor, p.expire)
	return p.url
}

func (p *proofPort) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if left := time.Until(p.until); left > 0 && !p.closed {
		time.AfterFunc(left, p.expire)
		return
	}
	p.shut()
}

func (p *proofPort) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.shut()
}

// shut ends the port and its pass. mu is held.
func (p *proofPort) shut() {
	if p.server != nil {
		p.server.Close()
	}
	p.server, p.url, p.pass = nil, "", ""
}

// gave says that a pass is the one of the open port.
func (p *proofPort) gave(pass string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return pass != "" && same(pass, p.pass)
}
