package console

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync"

	"hyperkv/internal/quantity"
	"hyperkv/internal/tools/console/internal/browse"
	"hyperkv/internal/tools/watch"
)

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
	recorder  *watch.Recorder
	examining sync.Mutex    // held while the doctor runs
	transfers chan struct{} // has a token for each upload, download or decoding
}

// New returns the console of a server, for browsers that know it by an IP address, as localhost, or by one of
// these names.
func New(server Server, hosts []string) *Console {
	c := &Console{server: server, recorder: watch.StartRecorder(server.Counters), transfers: make(chan struct{}, transfersMax)}
	for _, host := range hosts {
		c.hosts = append(c.hosts, hostName(host))
	}
	return c
}

// Close ends all sessions, and the recording of history.
func (c *Console) Close() {
	c.sessions.close()
	c.proofPort.close()
	if c.recorder != nil {
		c.recorder.Stop()
	}
}

// A refusal is an answer other than 200, with what the page is to show.
type refusal struct {
	status int
	text   string
}

func (r refusal) Error() string { return r.text }

// A failure is the body of an answer other than 200.
type failure struct {
	Error string `json:"error"`
	// Changed reports that the user may repeat the edit for the key as it is now.
	Changed bool `json:"changed,omitempty"`
}

const (
	// requestBytesMax bounds a request, and so a command line.
	requestBytesMax = 256 << 10
	// editBytesMax bounds the request of an edit, which has up to two values in base64, and of a query with its vectors.
	editBytesMax = 2 << 20
)

// credentials are the request of a login.
type credentials struct {
	User, Password string
	Pass           string // from the proof port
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
	if errors.Is(err, errNoSession) && c.sessions.isClosed() {
		err = errStopping // the page goes on asking, and shows what it has seen last
	}
	h.Set("Content-Type", "application/json")
	if err != nil {
		refused := refusal{http.StatusServiceUnavailable, err.Error()}
		switch {
		case errors.Is(err, browse.ErrConflict):
			refused.status = http.StatusConflict
		case errors.Is(err, browse.ErrRequest):
			refused.status = http.StatusBadRequest
		case strings.HasPrefix(refused.text, "NOPERM"):
			refused.status = http.StatusForbidden
		}
		errors.As(err, &refused)
		w.WriteHeader(refused.status)
		answer = failure{watch.Printable(refused.text), errors.Is(err, browse.ErrKeyChanged)}
	}
	_ = json.NewEncoder(w).Encode(answer) // it fails when the browser has gone
}

func (c *Console) answer(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := c.checkSender(r); err != nil {
		return nil, err
	}
	name := strings.TrimPrefix(r.URL.Path, "/console/")
	switch name {
	case "hello":
		return c.hello(r), nil
	case "login":
		var q credentials
		if err := decode(w, r, requestBytesMax, &q); err != nil {
			return nil, err
		}
		return c.login(w, r, &q)
	}
	s, err := c.sessionOf(r)
	if err != nil {
		return nil, err
	}
	if name == "logout" {
		c.sessions.end(s)
		setCookie(w, r, "")
		return struct{}{}, nil
	}
	if act := actions[name]; act != nil {
		return act(s, w, r)
	}
	return nil, refusal{http.StatusNotFound, "There is no such request."}
}

// An action answers one kind of request of a session.
type action func(*session, http.ResponseWriter, *http.Request) (any, error)

// actions are by the last part of their path.
var actions = map[string]action{
	"look":     handle(requestBytesMax, (*session).look),
	"history":  handle(requestBytesMax, (*session).history),
	"cluster":  handle(requestBytesMax, (*session).cluster),
	"page":     handle(requestBytesMax, (*session).page),
	"doctor":   handle(requestBytesMax, (*session).doctor),
	"run":      handle(requestBytesMax, (*session).run),
	"split":    handle(requestBytesMax, (*session).splitCommands),
	"profile":  handle(requestBytesMax, (*session).profile),
	"tail":     handle(requestBytesMax, (*session).tail),
	"commands": handle(requestBytesMax, withClient(listCommands)),
	"snapshot": handle(requestBytesMax, withClient(saveSnapshot)),
	"publish":  handle(requestBytesMax, withClient(publish)),
	"scan":     handle(requestBytesMax, withClient(browse.Scan)),
	"key":      handle(requestBytesMax, withClient(browse.Read)),
	"edit":     handle(editBytesMax, withClient(browse.Edit)),
	"groups":   handle(requestBytesMax, withClient(browse.ReadGroups)),
	"bulk":     handle(requestBytesMax, withClient(browse.BulkDelete)),
	"indexes":  handle(requestBytesMax, withClient(browse.ListIndexes)),
	"query":    handle(editBytesMax, withClient(browse.Query)),
	"rows":     handle(editBytesMax, withClient(browse.Aggregate)),
	"vector":   handle(requestBytesMax, withClient(browse.ReadVector)),
	"upload":   transfer(handle(uploadRequestBytesMax, withClient(browse.Upload))),
	"download": transfer(handle(editBytesMax, withClient(browse.Fetch))),
	"decode":   transfer(handle(editBytesMax, withClient(decodeValue))),
}

// handle makes an action of a function that takes a decoded request.
func handle[Request, Answer any](bytesMax int64, f func(*session, context.Context, Request) (Answer, error)) action {
	return func(s *session, w http.ResponseWriter, r *http.Request) (any, error) {
		var q Request
		if err := decode(w, r, bytesMax, &q); err != nil {
			return nil, err
		}
		return f(s, r.Context(), q)
	}
}

func decode(w http.ResponseWriter, r *http.Request, bytesMax int64, request any) error {
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, bytesMax)).Decode(request)
	if _, long := errors.AsType[*http.MaxBytesError](err); long {
		return refusal{http.StatusRequestEntityTooLarge, "The request is longer than " + quantity.Bytes(bytesMax) + "."}
	}
	if err != nil {
		return refusal{http.StatusBadRequest, "The request is not valid JSON: " + err.Error()}
	}
	return nil
}
