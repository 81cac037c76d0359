package console

import (
	"cmp"
	"crypto/subtle"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/tools/watch"
	"hyperkv/resp"
)

// A greeting is what the page needs to know before a login.
type greeting struct {
	// ProofPort is where a browser on this machine gets its pass, and Free says that it needs no password then.
	ProofPort string `json:"proofPort,omitempty"`
	Free      bool   `json:"free,omitempty"`
}

func (c *Console) hello(r *http.Request) greeting {
	if access := c.server.Access(); access.Loopback && seemsNear(r) {
		return greeting{c.proofPort.open(port(r.Host)), access.Free && access.Closed == ""}
	}
	return greeting{}
}

func (c *Console) login(w http.ResponseWriter, r *http.Request, q *credentials) (any, error) {
	who := &identity{Visitor{r.RemoteAddr, localAddr(r), seemsNear(r) && c.proofPort.gave(q.Pass)}, cmp.Or(q.User, "default"), q.Password}
	access, from := c.server.Access(), hostName(r.RemoteAddr)
	if who.Near = who.near(access); access.Certificates && !who.Near {
		return nil, errCertificates // before a password is looked at
	}
	if access.Closed != "" {
		return nil, refusal{http.StatusServiceUnavailable, "Nobody can log in yet: " + access.Closed + "."}
	}
	if !c.failures.try(from) {
		return nil, refusal{http.StatusTooManyRequests, "Too many logins from this address have failed. Try again in a minute."}
	}
	// The server itself is asked, so that a failure is in ACL LOG.
	conn, _, err := c.connect(who)
	if err == nil {
		conn.Close()
		err = c.admit(who)
	}
	if !errors.Is(err, errWrongPassword) {
		c.failures.forgive(from)
	}
	if err != nil {
		return nil, err
	}
	if old := c.sessions.find(cookieOf(r)); old != nil {
		c.sessions.end(old)
	}
	s := c.newSession(who)
	if !c.sessions.add(s) {
		return nil, errStopping
	}
	setCookie(w, r, s.id)
	return map[string]any{"token": s.token, "user": watch.Printable(who.user), "databases": c.server.Databases()}, nil
}

// connect opens a connection and logs in on it. HELLO does that, and names it, without needing any permission.
func (c *Console) connect(who *identity) (*client.Conn, net.Conn, error) {
	socket, err := c.server.Connect(who.Visitor)
	if err != nil {
		return nil, nil, err
	}
	conn := client.New(socket)
	conn.SetPatience(watch.Patience)
	_ = conn.Send("HELLO", "2", "AUTH", who.user, who.password, "SETNAME", "console") // a server that has hung up has said why
	v, err := conn.Receive()
	if err = cmp.Or(err, v.Err()); err == nil {
		return conn, socket, nil
	}
	conn.Close()
	switch answer, _ := errors.AsType[resp.Error](err); {
	case answer == resp.ErrWrongPass:
		err = errWrongPassword
	case strings.HasPrefix(string(answer), "DENIED"):
		err = errProtected
	}
	return nil, nil, err
}

// sessionOf is the session of a request, if its user could still log in.
func (c *Console) sessionOf(r *http.Request) (*session, error) {
	s := c.sessions.find(cookieOf(r))
	if s == nil || !same(r.Header.Get("X-Console-Token"), s.token) {
		return nil, errNoSession
	}
	if c.admit(s.who) != nil || time.Since(s.began) > sessionAgeMax {
		c.sessions.end(s)
		return nil, errNoSession
	}
	c.sessions.use(s)
	return s, nil
}

func same(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// cookieName tells the consoles of one host apart, whose cookies a browser does not. It also sends them to all
// other ports of the host, which is why the token is never given out for the cookie.
func cookieName(r *http.Request) string { return "hyperkv-" + port(localAddr(r)) + "-" + port(r.Host) }

func cookieOf(r *http.Request) string {
	cookie, err := r.Cookie(cookieName(r))
	if err != nil {
		return ""
	}
	return cookie.Value
}

// setCookie removes it if there is no ID. Without a path it is sent to /console, under whatever a proxy puts before that.
func setCookie(w http.ResponseWriter, r *http.Request, id string) {
	cookie := &http.Cookie{Name: cookieName(r), Value: id, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: r.TLS != nil || strings.HasPrefix(r.Header.Get("Origin"), "https:")}
	if id == "" {
		cookie.MaxAge = -1
	}
	http.SetCookie(w, cookie)
}

// failures counts the failed logins of addresses in the current minute. Safe for concurrent use.
type failures struct {
	mu     sync.Mutex
	since  time.Time
	counts map[string]int
}

const (
	failuresMax = 10
	// failingMax is how many addresses are told apart. Further ones count as one.
	failingMax = 4096
)

// try counts a login as failed until it is forgiven, and says whether the address may make it.
func (f *failures) try(address string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.since) > time.Minute {
		f.since, f.counts = time.Now(), map[string]int{}
	}
	if address = f.countedAs(address); f.counts[address] >= failuresMax {
		return false
	}
	f.counts[address]++
	return true
}

func (f *failures) forgive(address string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if address = f.countedAs(address); f.counts[address] > 0 {
		f.counts[address]--
	}
}

func (f *failures) countedAs(address string) string {
	if _, known := f.counts[address]; !known && len(f.counts) >= failingMax {
		return ""
	}
	return address
}
