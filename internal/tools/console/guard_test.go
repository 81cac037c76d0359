package console_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// A server without a password has never shown keys on its admin port, and shows none to who reaches only that.
func TestNoPasswordIsForThisMachine(t *testing.T) {
	t.Parallel()
	s := start(t, "--protected-mode", "yes")
	c := testkit.Connect(t, s.Server)
	testkit.Must(t, c, "ACL", "SETUSER", "ada", "on", ">lovelace", "+@all", "~*")
	near := s.visitNear(t)
	has(t, near.login("", ""), "200 ")
	has(t, near.run("PING"), "PONG")

	// It comes from loopback, and has every header of a browser there.
	far := s.visit(t)
	has(t, far.login("", ""), "403 ", "protected mode")
	has(t, far.login("ada", "lovelace"), "403 ", "protected mode")
	testkit.Must(t, c, "CONFIG", "SET", "protected-mode", "no")
	has(t, far.login("", ""), "403 ", "no password")
	far.pass = "guess"
	has(t, far.login("default", "anything"), "403 ", "no password")
	has(t, far.run("PING"), "401 ")

	// A user with a password comes in, and cannot become the one without.
	has(t, far.login("ada", "lovelace"), "200 ")
	for _, line := range []string{"RESET", "auth default x", `"\x48ELLO" 2 AUTH default x`} {
		has(t, far.run(line), "stays with its user")
	}
	has(t, far.run("ACL WHOAMI"), "ada")
	testkit.Must(t, c, "ACL", "SETUSER", "ada", "nopass")
	has(t, far.run("PING"), "401 ")

	// The pass is for the console's own page.
	proof := far.proofPort()
	for _, origin := range []string{"", "http://example.test", "http://127.0.0.1:1"} {
		far.header.Set("Origin", origin)
		if response, text := far.send(http.MethodPost, proof, nil); response.StatusCode != http.StatusForbidden {
			t.Errorf("a page of %q gets %q", origin, text)
		}
	}
}

func TestBehindProxy(t *testing.T) {
	t.Parallel()
	s := start(t, "--auth-password", "secret", "--console-hosts", "kv.example.test")
	s.admin(t)
	target, _ := url.Parse(s.url)
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }})
	defer proxy.Close()
	v := server{url: proxy.URL}.visit(t)
	v.header.Set("Origin", "http://other.example.test")
	has(t, v.login("", "secret"), "403 ", "console_hosts")
	v.header.Set("Origin", "http://kv.example.test")
	has(t, v.login("", "secret"), "200 ")
	has(t, v.run("PING"), "PONG")
}

func TestSessionIsNotLocal(t *testing.T) {
	t.Parallel()
	s := start(t, "--enable-debug-command", "local", "--enable-protected-configs", "local")
	testkit.Must(t, testkit.Connect(t, s.Server), "DEBUG", "SLEEP", "0")
	v := s.visitNear(t)
	has(t, v.login("", ""), "200 ")
	has(t, v.run("DEBUG SLEEP 0"), "DEBUG command not allowed")
	has(t, v.run("CONFIG SET dir "+t.TempDir()), "protected")
}

func TestClientCertificatesAreNotBypassed(t *testing.T) {
	t.Parallel()
	authority := testkit.NewAuthority(t, "ours")
	own := authority.Sign("server")
	s := start(t, "--auth-password", "secret", "--tls-port", strconv.Itoa(testkit.FreePort(t)), "--tls-cert", own.CertFile, "--tls-key", own.KeyFile,
		"--tls-ca", authority.File)
	c, v := s.admin(t), s.visit(t)
	has(t, v.login("", "secret"), "403 ", "certificate")
	has(t, v.login("", "guess"), "403 ", "certificate")
	has(t, s.visitNear(t).login("", "secret"), "200 ") // who could use the plain port as well

	testkit.Must(t, c, "CONFIG", "SET", "tls-auth-clients", "no")
	has(t, v.login("", "secret"), "200 ")
	testkit.Must(t, c, "CONFIG", "SET", "tls-auth-clients", "yes")
	has(t, v.run("PING"), "401 ")
}

func TestUsersOfTheServer(t *testing.T) {
	t.Parallel()
	s := start(t, "--auth-password", "secret")
	c, v := s.admin(t), s.visit(t)
	has(t, s.visitNear(t).login("", ""), "401 ")
	has(t, v.login("mallory", "guess"), "401 ")
	has(t, testkit.Ask(t, c, "ACL", "LOG", "1"), `"auth"`, `"mallory"`, "laddr="+strings.TrimPrefix(s.url, "http://"))

	for _, change := range []string{"SETUSER ada off", "SETUSER ada resetpass >another", "DELUSER ada"} {
		testkit.Must(t, c, "ACL", "SETUSER", "ada", "reset", "on", ">lovelace", "+get", "~hers:*")
		has(t, v.login("ada", "lovelace"), "200 ")
		has(t, v.run("GET hers:1"), "(nil)")
		has(t, v.run("GET his:1"), "NOPERM")
		testkit.Must(t, c, strings.Fields("ACL "+change)...)
		has(t, v.post("look", nil, nil), "401 ")
		testkit.Must(t, c, "ACL", "SETUSER", "ada", "on", ">lovelace")
		has(t, v.run("GET hers:1"), "401 ") // it stays ended
	}

	has(t, v.login("", "secret"), "200 ")
	has(t, v.run("CLIENT INFO"), "name=console")
	has(t, v.post("logout", nil, nil), "200 ")
	has(t, v.run("PING"), "401 ")
	testkit.Eventually(t, "connections end with their sessions", func() bool {
		return !strings.Contains(testkit.Ask(t, c, "CLIENT", "LIST"), "name=console")
	})

	// Sessions are bounded, and so is guessing.
	has(t, v.login("", "secret"), "200 ")
	for range 64 {
		has(t, s.visit(t).login("", "secret"), "200 ")
	}
	has(t, v.run("PING"), "401 ")
	said := ""
	for range 21 { // a new minute may begin
		if said = v.login("", "guess"); !strings.HasPrefix(said, "401") {
			break
		}
	}
	has(t, said, "429 ")
}

func TestForeignPages(t *testing.T) {
	t.Parallel()
	s := start(t, "--auth-password", "secret")
	s.admin(t)
	v := s.visit(t)
	response, _ := v.send(http.MethodPost, s.url+"/console/login", []byte(`{"password":"secret"}`))
	has(t, response.Header.Get("Set-Cookie"), "HttpOnly", "SameSite=Strict")
	has(t, v.login("", "secret"), "200 ")

	f := func(want string, headers ...string) {
		t.Helper()
		other := *v
		other.header = v.header.Clone()
		for i := 0; i < len(headers); i += 2 {
			other.header.Set(headers[i], headers[i+1])
		}
		has(t, other.run("INCR n"), want)
	}
	f("401 ", "X-Console-Token", "")
	f("401 ", "X-Console-Token", "guess")
	f("403 ", "Origin", "")
	f("403 ", "Origin", "null")
	f("403 ", "Origin", "http://example.test")
	f("403 ", "Origin", "http://127.0.0.1:1")
	f("403 ", "Sec-Fetch-Site", "same-site")
	f("403 ", "Content-Type", "text/plain")
	f("console_hosts", "Host", "rebound.example.test", "Origin", "http://rebound.example.test")
	withoutCookie := s.visit(t)
	withoutCookie.header = v.header
	has(t, withoutCookie.run("INCR n"), "401 ")
	if response, _ := v.send(http.MethodGet, s.url+"/console/run", nil); response.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("GET: %s", response.Status)
	}
	has(t, v.run("SET n "+strings.Repeat("9", 300_000)), "413 ")
	f("(integer) 1")

	response, _ = v.send(http.MethodGet, s.url, nil)
	policy := response.Header.Get("Content-Security-Policy")
	has(t, policy, "default-src 'none'", "script-src 'sha256-", "frame-ancestors 'none'", "require-trusted-types-for")
	has(t, fmt.Sprint(strings.Contains(policy, "unsafe"), response.Header.Get("X-Frame-Options")), "falseDENY")
}

func TestTurnedOff(t *testing.T) {
	t.Parallel()
	for _, on := range []bool{true, false} {
		s := start(t, "--enable-console="+strconv.FormatBool(on))
		v := s.visit(t)
		_, page := v.send(http.MethodGet, s.url, nil)
		if hello := v.post("hello", object{}, nil); strings.Contains(page, "<script>") != on || strings.HasPrefix(hello, "200") != on {
			t.Errorf("enable_console %v: %s, and the page %.100q", on, hello, page)
		}
		// The other pages need no login, and answer to any name.
		v.header.Set("Host", "any.example.test")
		for path, want := range map[string]string{"/metrics": "hyperkv_", "/livez": "ok", "/readyz": "ok"} {
			_, text := v.send(http.MethodGet, s.url+path, nil)
			has(t, text, want)
		}
	}
}
