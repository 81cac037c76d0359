package engine

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// Nothing behind the head of an HTTP request runs, wherever the request is divided and whatever the state of the
// session or the server.
func TestHTTPRequestIsClosed(t *testing.T) {
	const body = "\r\nAUTH secret\r\nEXEC\r\nSET from-http 1\r\n"
	heads := map[string]string{ // and how the only reply begins
		"POST / HTTP/1.1\r\nHost: localhost\r\n":    "",
		"post /\r\n":                                "",
		"Host: localhost\r\n":                       "",
		"hOsT:localhost:6379\r\n":                   "",
		"*1\r\n$4\r\nPOST\r\n":                      "",
		"PUT /a HTTP/1.1\r\nHost: localhost\r\n":    "-ERR unknown command 'PUT'",
		"PATCH /a HTTP/1.0\r\n":                     "-ERR unknown command 'PATCH'",
		"GET /a HTTP/1.0\r\nAccept: text/plain\r\n": "-ERR wrong number of arguments",
		"PRI * HTTP/2.0\r\n":                        "-ERR unknown command 'PRI'",
	}
	states := map[string]func(e *Engine, p *peer){
		"plain":       func(*Engine, *peer) {},
		"in MULTI":    func(_ *Engine, p *peer) { p.ask("+OK\r\n", "MULTI") },
		"before AUTH": func(_ *Engine, p *peer) { p.session.authenticated = false },
		"loading":     func(e *Engine, _ *peer) { e.BeginLoading(1) },
		"paused":      func(e *Engine, _ *peer) { e.Pause(time.Hour, true) },
	}
	for name, enter := range states {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			e := newEngine(t, Options{Log: slog.New(slog.NewTextHandler(&log, nil))}, onShards(2))
			for head, want := range heads {
				for cut := range len(head) + 1 {
					p := connect(t, e)
					enter(e, p)
					if cut > 0 {
						p.feed(head[:cut])
					}
					if !p.closed {
						p.feed(head[cut:] + body)
					}
					if got := p.take(); !p.closed || !strings.HasPrefix(got, want) || strings.Count(got, "\r\n") != min(len(want), 1) {
						t.Fatalf("%q, cut at %d: closed: %v, replies %q", head, cut, p.closed, got)
					}
					e.EndLoading()
					e.Unpause()
				}
			}
			connect(t, e).ask("$-1\r\n", "GET", "from-http")
			if n := strings.Count(log.String(), "HTTP request"); n == 0 || n > len(heads) {
				t.Errorf("%d warnings:\n%s", n, &log)
			}
		})
	}
}

// Commands before the request are answered, and words of HTTP are harmless as arguments.
func TestHTTPRequestInPipeline(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	p := connect(t, e)
	p.feed("SET POST HTTP/1.1\r\nSET Host: x\r\nGET POST\r\nPOST / HTTP/1.1\r\nSET POST changed\r\n")
	p.expect("+OK\r\n+OK\r\n$8\r\nHTTP/1.1\r\n")
	p.wait("the end of the connection", func() bool { return p.closed })
	connect(t, e).ask("$8\r\nHTTP/1.1\r\n", "GET", "POST")
}
