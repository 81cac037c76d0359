package server_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"hyperkv/internal/testkit"
)

// secured is a server with a port for TLS beside the other, and what a client needs.
type secured struct {
	plain, secure string
	authority     *testkit.Authority
	server        testkit.Identity
	client        *tls.Config
}

func openTLS(t *testing.T, flags map[string]string) *secured {
	t.Helper()
	a := testkit.NewAuthority(t, "authority")
	s := &secured{authority: a, server: a.Sign("server")}
	s.client = &tls.Config{RootCAs: a.Pool(), ServerName: "localhost", Certificates: []tls.Certificate{a.Sign("client").Pair}}
	port := strconv.Itoa(testkit.FreePort(t))
	s.secure = "127.0.0.1:" + port
	all := map[string]string{"tls-port": port, "tls-cert-file": s.server.CertFile, "tls-key-file": s.server.KeyFile, "tls-ca-cert-file": a.File}
	for name, value := range flags {
		all[name] = value
	}
	s.plain = open(t, testkit.ServerOptions{Shards: 3, Inline: true, Flags: all}).Addresses()[0]
	return s
}

func (s *secured) dial(t *testing.T) *testkit.Conn {
	t.Helper()
	socket, err := tls.Dial("tcp", s.secure, s.client)
	if err != nil {
		t.Fatal(err)
	}
	c := testkit.NewConn(socket)
	t.Cleanup(func() { c.Close() })
	return c
}

// serial is the number of the certificate that the server shows to who comes now.
func (s *secured) serial(t *testing.T) string {
	t.Helper()
	c, err := tls.Dial("tcp", s.secure, s.client)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	return c.ConnectionState().PeerCertificates[0].SerialNumber.String()
}

func serialOf(id testkit.Identity) string { return id.Pair.Leaf.SerialNumber.String() }

// What clients do without TLS they do with it.
func TestClientOverTLS(t *testing.T) {
	s := openTLS(t, nil)
	c := redis.NewClient(&redis.Options{Addr: s.secure, TLSConfig: s.client})
	defer c.Close()
	ctx := t.Context()
	large := strings.Repeat("0123456789", 1<<20)
	if err := c.Set(ctx, "large", large, 0).Err(); err != nil {
		t.Fatal(err)
	}
	if got, err := c.Get(ctx, "large").Result(); err != nil || got != large {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	const many = 10_000
	replies, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range many {
			p.Set(ctx, fmt.Sprint("key:", i), i, 0)
			p.Get(ctx, fmt.Sprint("key:", i))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for i := range many {
		if got := replies[2*i+1].(*redis.StringCmd).Val(); got != fmt.Sprint(i) {
			t.Fatalf("key %d has %q", i, got)
		}
	}
	popped := make(chan error, 1)
	go func() { popped <- c.BLPop(ctx, time.Minute, "queue").Err() }()
	expect(t, s.dial(t), "(integer) 1", "RPUSH", "queue", "x")
	if err := <-popped; err != nil {
		t.Error(err)
	}
}

// New certificates are tried before they are taken, by CONFIG SET and from files that have changed,
// and those who are connected do not notice.
func TestNewCertificates(t *testing.T) {
	s := openTLS(t, nil)
	c := s.dial(t)
	next, last := s.authority.Sign("next"), s.authority.Sign("last")
	expect(t, c, "OK", "CONFIG", "SET", "tls-cert-file", next.CertFile, "tls-key-file", next.KeyFile)
	if got := s.serial(t); got != serialOf(next) {
		t.Errorf("after CONFIG SET the server shows certificate %s, not %s", got, serialOf(next))
	}
	for _, args := range [][]string{
		{"tls-key-file", s.server.KeyFile}, {"tls-cert-file", "/not/here"}, {"tls-ca-cert-file", ""}, {"tls-protocols", "SSLv3"}, {"tls-ciphers", "none"},
	} {
		why := ""
		if strings.HasSuffix(args[0], "-file") {
			why = "Unable to update TLS configuration: " // and then what is wrong with the file
		}
		if got := ask(t, c, append([]string{"CONFIG", "SET"}, args...)...); !strings.HasPrefix(got, "(error) ERR CONFIG SET failed (possibly related to argument '"+args[0]+"') - "+why) {
			t.Errorf("%v: %s", args, got)
		}
	}
	if got := s.serial(t); got != serialOf(next) {
		t.Errorf("what was refused is in force: %s", got)
	}

	replace := func(path, with string) {
		t.Helper()
		text, err := os.ReadFile(with)
		if err == nil {
			err = os.WriteFile(path, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	replace(next.CertFile, last.KeyFile) // a mistake
	time.Sleep(5 * time.Second)
	if got := s.serial(t); got != serialOf(next) {
		t.Errorf("with a broken file the server shows %s", got)
	}
	replace(next.CertFile, last.CertFile)
	replace(next.KeyFile, last.KeyFile)
	testkit.Eventually(t, "the changed files are in force", func() bool { return s.serial(t) == serialOf(last) })
	expect(t, c, "PONG", "PING")
}

// Whoever shows a certificate with the name of a user is that user, without a password. If there is no
// such user, or he may not log in, the client is the default user, and ACL LOG says so.
func TestUsersFromCertificates(t *testing.T) {
	s := openTLS(t, map[string]string{"tls-auth-clients": "optional"})
	admin := s.dial(t)
	for _, rules := range [][]string{
		{"ann", "on", ">secret", "+@all", "~*"}, {"idle", "off", "nopass", "+@all"}, {"urn:bob", "on", "+@all"}, {"client", "on", "+@all"},
	} {
		expect(t, admin, "OK", append([]string{"ACL", "SETUSER"}, rules...)...)
	}
	as := func(name string, uris ...string) *testkit.Conn {
		t.Helper()
		id := s.authority.Sign(name, func(c *x509.Certificate) {
			for _, uri := range uris {
				parsed, err := url.Parse(uri)
				if err != nil {
					t.Fatal(err)
				}
				c.URIs = append(c.URIs, parsed)
			}
		})
		client := s.client.Clone()
		client.Certificates = []tls.Certificate{id.Pair}
		return (&secured{secure: s.secure, client: client}).dial(t)
	}
	expect(t, as("ann"), `"default"`, "ACL", "WHOAMI") // the setting is off

	expect(t, admin, "OK", "CONFIG", "SET", "tls-auth-clients-user", "CN")
	expect(t, admin, `"default"`, "ACL", "WHOAMI")
	ann := as("ann", "urn:bob")
	expect(t, ann, `"ann"`, "ACL", "WHOAMI")
	// The default user needs a password from now on; he stays who has logged in.
	expect(t, admin, "OK", "CONFIG", "SET", "requirepass", "other")
	expect(t, as("ann"), "PONG", "PING")
	for i, name := range []string{"idle", "nobody", "ANN", "ann\x00", "nobody"} {
		c := as(name)
		expect(t, c, "(error) NOAUTH Authentication required.", "PING")
		log := ask(t, admin, "ACL", "LOG", "1")
		if name != "ann\x00" && !strings.Contains(log, `"`+name+`"`) || !strings.Contains(log, `"tls-cert"`) || !strings.Contains(log, `"toplevel"`) {
			t.Errorf("%s: ACL LOG: %s", name, log)
		}
		if got := infoField(t, admin, "acl_access_denied_tls_cert"); got != fmt.Sprint(i+1) {
			t.Errorf("%s: acl_access_denied_tls_cert:%s", name, got)
		}
		expect(t, c, "OK", "AUTH", "ann", "secret")
	}
	s.client.Certificates = nil
	expect(t, s.dial(t), "(error) NOAUTH Authentication required.", "PING")
	if got := infoField(t, admin, "acl_access_denied_tls_cert"); got != "5" {
		t.Errorf("who shows no certificate is counted: %s", got)
	}

	// A certificate may have several URIs.
	expect(t, admin, "OK", "CONFIG", "SET", "tls-auth-clients-user", "URI")
	expect(t, as("ann", "urn:idle", "urn:bob"), `"urn:bob"`, "ACL", "WHOAMI")
	expect(t, as("ann"), "(error) NOAUTH Authentication required.", "PING")

	// Who loses his user loses the connection.
	expect(t, admin, "(integer) 1", "ACL", "DELUSER", "ann")
	if v, err := ann.Do("PING"); err == nil {
		t.Errorf("a user who was deleted hears %s", v)
	}
}

// enable_tls makes the one port speak TLS.
func TestOnlyTLS(t *testing.T) {
	a := testkit.NewAuthority(t, "authority")
	id := a.Sign("server")
	at := open(t, testkit.ServerOptions{Shards: 1, Inline: true, Flags: map[string]string{
		"enable_tls": "yes", "tls_cert": id.CertFile, "tls_key": id.KeyFile, "tls_auth_clients": "no",
	}}).Addresses()
	if len(at) != 1 || !strings.HasSuffix(at[0], " (TLS)") {
		t.Fatal(at)
	}
	s := &secured{secure: strings.TrimSuffix(at[0], " (TLS)"), client: &tls.Config{RootCAs: a.Pool(), ServerName: "server"}}
	expect(t, s.dial(t), "PONG", "PING")
}

// With tls-cluster, MIGRATE speaks TLS to the other server.
func TestMigrateOverTLS(t *testing.T) {
	here, there := openTLS(t, nil), openTLS(t, nil)
	_, port, _ := net.SplitHostPort(there.secure)
	a, b := here.dial(t), there.dial(t)
	expect(t, a, "OK", "SET", "key", "value")
	if got := ask(t, a, "MIGRATE", "127.0.0.1", port, "key", "0", "1000"); !strings.HasPrefix(got, "(error) IOERR") {
		t.Errorf("without TLS: %s", got)
	}
	expect(t, a, "OK", "CONFIG", "SET", "tls-cluster", "yes", "tls-ca-cert-file", there.authority.File)
	if got := ask(t, a, "MIGRATE", "127.0.0.1", port, "key", "0", "1000"); !strings.HasPrefix(got, "(error) IOERR") {
		t.Errorf("with a certificate of somebody else: %s", got)
	}
	mine := there.authority.Sign("here")
	expect(t, a, "OK", "CONFIG", "SET", "tls-client-cert-file", mine.CertFile, "tls-client-key-file", mine.KeyFile)
	expect(t, a, "OK", "MIGRATE", "127.0.0.1", port, "key", "0", "60000")
	expect(t, b, `"value"`, "GET", "key")
}

// Who has begun a handshake counts as a client.
func TestMaxClientsOverTLS(t *testing.T) {
	s := openTLS(t, map[string]string{"max_connections": "2"})
	c := s.dial(t)
	expect(t, c, "PONG", "PING")
	silent, err := net.Dial("tcp", s.secure)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	refused := func() bool {
		third, err := net.Dial("tcp", s.secure)
		if err != nil {
			t.Fatal(err)
		}
		defer third.Close()
		_ = third.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		_, err = third.Read(make([]byte, 1))
		return err == io.EOF || err != nil && strings.Contains(err.Error(), "reset")
	}
	testkit.Eventually(t, "a third client is refused", refused)
	if got := ask(t, c, "INFO", "stats"); strings.Contains(got, "rejected_connections:0") {
		t.Error("nobody counts who was refused")
	}
}

// The HTTP port speaks TLS if it is told to, and asks nobody for a certificate.
func TestMetricsOverTLS(t *testing.T) {
	a := testkit.NewAuthority(t, "authority")
	id := a.Sign("server")
	s := open(t, testkit.ServerOptions{Shards: 1, Inline: true, Flags: map[string]string{
		"metrics_port": strconv.Itoa(testkit.FreePort(t)), "metrics_tls": "yes", "tls_cert": id.CertFile, "tls_key": id.KeyFile, "tls_ca": a.File,
	}})
	url := s.Addresses()[1]
	if !strings.HasPrefix(url, "https://") {
		t.Fatal(url)
	}
	browser := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: a.Pool()}}}
	defer browser.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/readyz", nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := browser.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if text, err := io.ReadAll(answer.Body); err != nil || string(text) != "ok\n" {
		t.Errorf("%q, %v", text, err)
	}
}

func TestRenewalThatCannotDoTheJobIsNotTaken(t *testing.T) {
	s := openTLS(t, map[string]string{"tls-replication": "yes"})
	c := s.dial(t)
	renew := func(with testkit.Identity) {
		for from, to := range map[string]string{with.CertFile: s.server.CertFile, with.KeyFile: s.server.KeyFile} {
			if err := os.Rename(from, to); err != nil {
				t.Fatal(err)
			}
		}
	}
	renew(s.authority.Sign("renewed", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }))
	testkit.AwaitReply(t, c, "lacks clientAuth", "INFO", "tls")
	if got := s.serial(t); got != serialOf(s.server) {
		t.Errorf("the server shows certificate %s", got)
	}
	early := s.authority.Sign("early", func(c *x509.Certificate) { c.NotBefore = time.Now().Add(6 * time.Second) })
	renew(early)
	testkit.Eventually(t, "the certificate to be taken once it is valid", func() bool { return s.serial(t) == serialOf(early) })
	if info := ask(t, c, "INFO", "tls"); strings.Contains(info, "tls_renewal_refused") {
		t.Error(info)
	}
}
