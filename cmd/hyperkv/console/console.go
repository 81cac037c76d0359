package console

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strings"

	"hyperkv/cmd/hyperkv/watch"
)

// A Server is the one that a console belongs to. Its methods are called by any goroutine.
type Server interface {
	// Connect opens a connection that speaks RESP, on which nobody has logged in.
	Connect(Visitor) (net.Conn, error)
	// Verify says whether a user could log in now, without noting it anywhere.
	Verify(user, password string) (accepted, needsPassword bool)
	Access() Access
}

// A Visitor is a browser.
type Visitor struct {
	RemoteAddr, LocalAddr string
	// Near says that it has shown to be on this machine, where the data port is open to it.
	Near bool
}

// Access is how the data port is guarded.
type Access struct {
	Free         bool // the default user has no password
	Loopback     bool // anybody on this machine can connect
	Certificates bool // there is a port at which clients have to show one
	// Closed says why nobody can log in at present, as on a node that has yet to learn the users of its cluster.
	Closed string
}

// A Console is an http.Handler. Safe for concurrent use.
type Console struct {
	server    Server
	hosts     []string // as hostName has them
	sessions  sessions
	failures  failures
	proofPort proofPort
}

// New returns the console of a server, for browsers that know it by an IP address, as localhost, or by one of
// these names.
func New(server Server, hosts []string) *Console {
	c := &Console{server: server}
	for _, host := range hosts {
		c.hosts = append(c.hosts, hostName(host))
	}
	return c
}

// Close ends all sessions.
func (c *Console) Close() {
	c.sessions.close()
	c.proofPort.close()
}

// A refusal is an answer other than 200, with what the page is to show.
type refusal struct {
	status int
	text   string
}

func (r refusal) Error() string { return r.text }

// requestBytesMax bounds a request, and so a command line.
const requestBytesMax = 256 << 10

// A request has the fields of all of them.
type request struct {
	User, Password string
	Pass           string // from the proof port
	Line           string
	Confirmed      bool
}

// ServeHTTP answers POST under /console/, and everything else with the page.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	if r.Method != http.MethodPost {
		servePage(w, seemsNear(r))
		return
	}
	answer, err := c.answer(w, r)
	h.Set("Content-Type", "application/json")
	if err != nil {
		refused := refusal{http.StatusServiceUnavailable, err.Error()}
		errors.As(err, &refused)
		w.WriteHeader(refused.status)
		answer = map[string]string{"error": watch.Printable(refused.text)}
	}
	_ = json.NewEncoder(w).Encode(answer) // it fails when the browser has gone
}

func (c *Console) answer(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := c.checkSender(r); err != nil {
		return nil, err
	}
	var q request
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, requestBytesMax)).Decode(&q); err != nil {
		if _, long := errors.AsType[*http.MaxBytesError](err); long {
			return nil, refusal{http.StatusRequestEntityTooLarge, "The request is longer than 256 KiB."}
		}
		return nil, refusal{http.StatusBadRequest, "The request is no JSON object: " + err.Error()}
	}
	action := strings.TrimPrefix(r.URL.Path, "/console/")
	switch action {
	case "hello":
		return c.hello(r), nil
	case "login":
		return c.login(w, r, &q)
	}
	s, err := c.sessionOf(r)
	if err != nil {
		return nil, err
	}
	switch action {
	case "look":
		return s.look(r.Context())
	case "run":
		return s.run(q.Line, q.Confirmed)
	case "logout":
		c.sessions.end(s)
		setCookie(w, r, "")
		return struct{}{}, nil
	}
	return nil, refusal{http.StatusNotFound, "There is no such request."}
}
