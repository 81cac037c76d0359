package tlsconfig_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tlsconfig"
)

// says fails unless err has the text; "" is no error.
func says(t *testing.T, what string, err error, text string) {
	t.Helper()
	if text == "" && err != nil || text != "" && (err == nil || !strings.Contains(err.Error(), text)) {
		t.Errorf("%s: %v; want %q", what, err, text)
	}
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Whatever is wrong with files and settings is said so that it can be put right.
func TestLoad(t *testing.T) {
	a := testkit.NewAuthority(t, "authority")
	id, other := a.Sign("server"), a.Sign("other")
	f := func(what, want string, change func(s *tlsconfig.Settings)) {
		t.Helper()
		s := &tlsconfig.Settings{
			Serve: true, Own: tlsconfig.Pair{CertFile: id.CertFile, KeyFile: id.KeyFile}, CAFile: a.File, Clients: "yes",
		}
		change(s)
		l, err := s.Load()
		says(t, what, err, want)
		if err == nil && (l.Server == nil) != !s.Serve {
			t.Errorf("%s: the server is %v", what, l.Server)
		}
	}
	f("all is well", "", func(*tlsconfig.Settings) {})
	f("one file", "", func(s *tlsconfig.Settings) {
		s.Own = tlsconfig.Pair{CertFile: write(t, "both", read(t, id.CertFile)+read(t, id.KeyFile))}
	})
	f("a folder", "", func(s *tlsconfig.Settings) { s.CAFile, s.CADir = "", filepath.Dir(a.File) })
	f("only a client", "", func(s *tlsconfig.Settings) { *s = tlsconfig.Settings{CAFile: a.File} })
	f("no certificate", "there is no tls-cert-file", func(s *tlsconfig.Settings) { s.Own.CertFile = "" })
	f("no key", "there is no tls-key-file, and no private key in "+id.CertFile, func(s *tlsconfig.Settings) { s.Own.KeyFile = "" })
	f("no file", "tls-cert-file: there is no file /not/here", func(s *tlsconfig.Settings) { s.Own.CertFile = "/not/here" })
	f("no PEM", "is not a PEM file", func(s *tlsconfig.Settings) { s.Own.KeyFile = write(t, "key", "secret") })
	f("a key in its place", "has no certificate, but a private key", func(s *tlsconfig.Settings) { s.Own.CertFile = id.KeyFile })
	f("a certificate in its place", "has no private key, but a certificate", func(s *tlsconfig.Settings) { s.Own.KeyFile = id.CertFile })
	f("somebody else's key", "is not that of the certificate", func(s *tlsconfig.Settings) { s.Own.KeyFile = other.KeyFile })
	f("a folder in its place", "is a folder", func(s *tlsconfig.Settings) { s.Own.KeyFile = filepath.Dir(a.File) })
	f("nobody who signs", "set tls-ca-cert-file or tls-ca-cert-dir, or tls-auth-clients no", func(s *tlsconfig.Settings) { s.CAFile = "" })
	f("an empty folder", "no file in", func(s *tlsconfig.Settings) { s.CADir = t.TempDir() })
	f("no such authority", "tls-ca-cert-file: there is no file", func(s *tlsconfig.Settings) { s.CAFile = "/not/here" })
	if os.Getuid() != 0 {
		f("not for us", "may not read", func(s *tlsconfig.Settings) {
			s.Own.KeyFile = write(t, "key", "")
			if err := os.Chmod(s.Own.KeyFile, 0); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// Keys may be encrypted in all ways that openssl has had as its default.
func TestEncryptedKeys(t *testing.T) {
	testkit.Program(t, "openssl")
	id := testkit.NewAuthority(t, "authority").Sign("server")
	f := func(args ...string) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "key")
		args = append(args, "-in", id.KeyFile, "-out", path, "-passout", "pass:secret")
		if out, err := exec.Command("openssl", args...).CombinedOutput(); err != nil {
			t.Fatalf("openssl %v: %v\n%s", args, err, out)
		}
		load := func(password string) error {
			s := &tlsconfig.Settings{Serve: true, Clients: "no", Own: tlsconfig.Pair{CertFile: id.CertFile, KeyFile: path, Password: password}}
			_, err := s.Load()
			return err
		}
		says(t, strings.Join(args, " "), load("secret"), "")
		// So many that some give the right padding by chance.
		for i := range 1500 {
			says(t, strings.Join(args, " "), load("wrong"+strconv.Itoa(i)), "the password is not that of the key")
		}
		says(t, strings.Join(args, " "), load(""), "there is no password for it")
	}
	f("pkcs8", "-topk8", "-iter", "8")
	f("pkcs8", "-topk8", "-iter", "1", "-v2", "aes-128-cbc", "-v2prf", "hmacWithSHA1")
	f("pkcs8", "-topk8", "-iter", "1", "-v2", "des3")
	f("pkcs8", "-topk8", "-iter", "1", "-v2", "aes-192-cbc", "-v2prf", "hmacWithSHA512")
	f("pkcs8", "-topk8", "-scrypt", "-scrypt_N", "2")
	f("ec", "-aes256")
}

// No damage to an encrypted key ends the process, which may be loading the key for CONFIG SET.
func TestDamagedEncryptedKeys(t *testing.T) {
	testkit.Program(t, "openssl")
	id := testkit.NewAuthority(t, "authority").Sign("server")
	der, err := exec.Command("openssl", "pkcs8", "-topk8", "-iter", "1", "-in", id.KeyFile, "-outform", "DER", "-passout", "pass:secret").Output()
	if err != nil {
		t.Fatal(err)
	}
	path, said := filepath.Join(t.TempDir(), "key"), ""
	for at := range der {
		der[at]--
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: der}), 0o600); err != nil {
			t.Fatal(err)
		}
		der[at]++
		s := &tlsconfig.Settings{Serve: true, Clients: "no", Own: tlsconfig.Pair{CertFile: id.CertFile, KeyFile: path, Password: "secret"}}
		if _, err := s.Load(); err != nil {
			said += err.Error()
		}
	}
	for _, want := range []string{"the encrypted key is damaged", "openssl pkcs8 -topk8"} {
		if !strings.Contains(said, want) {
			t.Errorf("no error has %q", want)
		}
	}
}

func TestCiphersAndProtocols(t *testing.T) {
	says(t, "", tlsconfig.CheckProtocols("TLSv1.2 tlsv1.3"), "")
	says(t, "", tlsconfig.CheckProtocols("TLSv1.2 SSLv3"), "tls-protocols are words out of")
	says(t, "", tlsconfig.CheckProtocols("TLSv1 TLSv1.2"), "leaves out a version")

	const all = 10 // that are safe
	a := testkit.NewAuthority(t, "authority")
	id := a.Sign("server")
	f := func(list string, want int, some string) {
		t.Helper()
		s := &tlsconfig.Settings{Serve: true, Clients: "no", Own: tlsconfig.Pair{CertFile: id.CertFile, KeyFile: id.KeyFile}, Ciphers: list}
		l, err := s.Load()
		if err != nil {
			t.Errorf("%s: %v", list, err)
			return
		}
		var names []string
		for _, id := range l.Server.CipherSuites {
			names = append(names, tls.CipherSuiteName(id))
		}
		if len(names) != want || !strings.Contains(strings.Join(names, " "), some) {
			t.Errorf("%s: %d ciphers, want %d with %s: %v", list, len(names), want, some, names)
		}
	}
	f("DEFAULT:!MEDIUM", all, "CHACHA20")
	f("HIGH:!aNULL:!MD5", all, "CHACHA20")
	f("ECDHE+AESGCM:ECDHE+CHACHA20", 6, "CHACHA20")
	f("ALL:!SHA1", 6, "GCM")
	f("ALL:-AES", 2, "CHACHA20")
	f("ALL:!AES:AESGCM", 2, "CHACHA20")
	f("ALL:-AES:AESGCM", 6, "GCM")
	f("DHE-RSA-AES256-GCM-SHA384:ECDHE-RSA-AES256-GCM-SHA384", 1, "AES_256_GCM")
	f("AES128-SHA", 1, "TLS_RSA_WITH_AES_128_CBC_SHA")
	says(t, "", tlsconfig.CheckCiphers("RC4-SHA"), "none of the ciphers in tls-ciphers is available")
	says(t, "", tlsconfig.CheckCiphers(""), "")
}

// listen serves handshakes with the settings.
func listen(t *testing.T, s *tlsconfig.Settings) string {
	t.Helper()
	loaded, err := s.Load()
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", loaded.Server)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				_, _ = c.Write([]byte("hello"))
				_, _ = c.Read(make([]byte, 1))
			}()
		}
	}()
	return l.Addr().String()
}

// A tool believes nobody but the server that it is told of, and says why.
func TestClient(t *testing.T) {
	a, stranger := testkit.NewAuthority(t, "authority"), testkit.NewAuthority(t, "stranger")
	mine := a.Sign("me")
	f := func(what, want string, server testkit.Identity, c tlsconfig.Client) {
		t.Helper()
		at := listen(t, &tlsconfig.Settings{Serve: true, Clients: "yes", CAFile: a.File, Own: tlsconfig.Pair{CertFile: server.CertFile, KeyFile: server.KeyFile}})
		config, err := c.Config("127.0.0.1")
		if err == nil {
			var conn *tls.Conn
			if conn, err = tls.Dial("tcp", at, config); err == nil {
				_, err = conn.Read(make([]byte, 5)) // where an unwanted certificate is noticed
				conn.Close()
			}
		}
		if err != nil {
			err = tlsconfig.OfServer(err)
		}
		says(t, what, err, want)
	}
	good := a.Sign("server")
	elsewhere := a.Sign("elsewhere", func(c *x509.Certificate) { c.IPAddresses = []net.IP{{10, 0, 0, 1}} })
	nameless := a.Sign("generic", func(c *x509.Certificate) { c.DNSNames, c.IPAddresses = nil, nil })
	with := func(change func(c *tlsconfig.Client)) tlsconfig.Client {
		c := tlsconfig.Client{CAFile: a.File, Own: tlsconfig.Pair{CertFile: mine.CertFile, KeyFile: mine.KeyFile}}
		change(&c)
		return c
	}
	usual := with(func(*tlsconfig.Client) {})
	f("all is well", "", good, usual)
	f("another name", "is for elsewhere, localhost, 10.0.0.1, not for 127.0.0.1", elsewhere, usual)
	f("that name", "", elsewhere, with(func(c *tlsconfig.Client) { c.SNI = "elsewhere" }))
	f("no name", "is not for 127.0.0.1", nameless, usual)
	f("the only name", "", nameless, with(func(c *tlsconfig.Client) { c.SNI = "Generic" }))
	f("somebody's", "is signed by CN=stranger, who is not trusted here", stranger.Sign("server"), usual)
	f("whoever it is", "", stranger.Sign("server"), with(func(c *tlsconfig.Client) { c.Insecure = true }))
	f("that very one", "", elsewhere, with(func(c *tlsconfig.Client) { c.Expected = elsewhere.CertFile }))
	f("not that one", "shows another certificate", good, with(func(c *tlsconfig.Client) { c.Expected = elsewhere.CertFile }))
	f("an old one", "has expired on", a.Sign("server", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }), usual)
	f("a new one", "is not valid before", a.Sign("server", func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }), usual)
	f("nothing to show", "wants to see a certificate", good, with(func(c *tlsconfig.Client) { c.Own = tlsconfig.Pair{} }))
	f("a key alone", "a key needs its certificate", good, with(func(c *tlsconfig.Client) { c.Own.CertFile = "" }))
}

// Clients that come back are known again, for as long as it is said.
func TestResumption(t *testing.T) {
	a := testkit.NewAuthority(t, "authority")
	id := a.Sign("server")
	f := func(resume bool, life, pause time.Duration, want bool) {
		t.Helper()
		at := listen(t, &tlsconfig.Settings{Serve: true, Clients: "no", Own: tlsconfig.Pair{CertFile: id.CertFile, KeyFile: id.KeyFile}, Resume: resume, ResumeFor: life})
		config := &tls.Config{RootCAs: a.Pool(), ServerName: "server", ClientSessionCache: tls.NewLRUClientSessionCache(1)}
		for again := range 2 {
			c, err := tls.Dial("tcp", at, config)
			if err != nil {
				t.Fatal(err)
			}
			if got := c.ConnectionState().DidResume; got != (want && again == 1) {
				t.Errorf("resumption %v for %v after %v: connection %d is resumed: %v", resume, life, pause, again, got)
			}
			_, _ = c.Read(make([]byte, 5)) // the ticket comes with it
			c.Close()
			if again == 0 {
				time.Sleep(pause)
			}
		}
	}
	f(true, time.Minute, 0, true)
	f(true, 0, 0, true)
	f(true, time.Nanosecond, 1100*time.Millisecond, false)
	f(false, time.Minute, 0, false)
}

func TestUsersOf(t *testing.T) {
	a := testkit.NewAuthority(t, "authority")
	with := a.Sign("ann", func(c *x509.Certificate) {
		c.URIs = []*url.URL{{Scheme: "spiffe", Host: "here", Path: "/ann"}, {Scheme: "urn", Opaque: "ann"}}
	})
	without := a.Sign("", func(c *x509.Certificate) { c.DNSNames = nil })
	f := func(id testkit.Identity, field string, want ...string) {
		t.Helper()
		if got := tlsconfig.UsersOf(id.Pair.Leaf, field); !slices.Equal(got, want) {
			t.Errorf("%s is %q, want %q", field, got, want)
		}
	}
	f(with, "CN", "ann")
	f(with, "URI", "spiffe://here/ann", "urn:ann")
	f(with, "off")
	f(without, "CN")
	f(without, "URI")
	f(testkit.Identity{}, "CN")
}
