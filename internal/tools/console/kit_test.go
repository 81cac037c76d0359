package console_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/cookiejar"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/watch"
)

// A server is one with an admin port.
type server struct {
	*testkit.Server
	url string
}

func start(t *testing.T, flags ...string) server {
	t.Helper()
	port := strconv.Itoa(testkit.FreePort(t))
	s := testkit.StartBinary(t, append([]string{"--enable-metrics=true", "--metrics-port", port}, flags...)...)
	// The admin port opens after that of clients.
	testkit.Eventually(t, testkit.Last(s.Log), func() bool { return strings.Contains(s.Log(), "msg=ready") })
	return server{s, "http://127.0.0.1:" + port}
}

// admin is a client of a server whose password is secret, once that has loaded its data.
func (s server) admin(t *testing.T) *testkit.Conn {
	c := testkit.Connect(t, s.Server)
	testkit.Must(t, c, "AUTH", "secret")
	testkit.AwaitReply(t, c, "PONG", "PING")
	return c
}

// A visitor asks as the page does.
type visitor struct {
	t      *testing.T
	url    string
	client *http.Client
	header http.Header
	pass   string
}

// visit is somebody who reaches the admin port and no other, as through a proxy or a tunnel on the server's machine.
func (s server) visit(t *testing.T) *visitor {
	jar, _ := cookiejar.New(nil)
	transport := new(http.Transport)
	t.Cleanup(transport.CloseIdleConnections)
	return &visitor{t: t, url: s.url, client: &http.Client{Jar: jar, Transport: transport, Timeout: patience},
		header: http.Header{"Origin": {s.url}, "Content-Type": {"application/json"}}}
}

// visitNear is somebody on the server's machine.
func (s server) visitNear(t *testing.T) *visitor {
	v := s.visit(t)
	if proof := v.proofPort(); proof != "" {
		_, v.pass = v.send(http.MethodPost, proof, nil)
	}
	return v
}

func (v *visitor) proofPort() string {
	var hello struct{ ProofPort string }
	v.post("hello", object{}, &hello)
	return hello.ProofPort
}

func (v *visitor) send(method, url string, body []byte) (*http.Response, string) {
	v.t.Helper()
	r, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		v.t.Fatal(err)
	}
	r.Header, r.Host = v.header.Clone(), v.header.Get("Host")
	response, err := v.client.Do(r)
	if err != nil {
		v.t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response, string(text)
}

// post returns the status and the text of the answer.
func (v *visitor) post(action string, request object, answer any) string {
	v.t.Helper()
	body, _ := json.Marshal(request)
	response, text := v.send(http.MethodPost, v.url+"/console/"+action, body)
	if answer != nil {
		_ = json.Unmarshal([]byte(text), answer)
	}
	return strconv.Itoa(response.StatusCode) + " " + text
}

func (v *visitor) login(user, password string) string {
	v.t.Helper()
	var session struct{ Token string }
	said := v.post("login", object{"user": user, "password": password, "pass": v.pass}, &session)
	v.header.Set("X-Console-Token", session.Token)
	return said
}

// run returns the lines of the answer, or why there is none.
func (v *visitor) run(line string) string {
	v.t.Helper()
	var a watch.Answer
	if said := v.post("run", object{"line": line}, &a); !strings.HasPrefix(said, "200") {
		return said
	}
	return strings.Join(a.Lines, "\n")
}

// has wants all of some texts in another.
func has(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in %.600q", want, text)
		}
	}
}
