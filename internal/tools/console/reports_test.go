package console_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/console"
	"hyperkv/internal/tools/watch"
)

// awaitAnswer asks until the answer has all of some texts.
func awaitAnswer(v *visitor, action string, request object, wanted ...string) (said string) {
	v.t.Helper()
	testkit.Eventually(v.t, testkit.Last(func() string { return fmt.Sprintf("%q in %s", wanted, said) }), func() bool {
		said = v.post(action, request, nil)
		return !slices.ContainsFunc(wanted, func(want string) bool { return !strings.Contains(said, want) })
	})
	return said
}

func TestSettingsHaveOriginsAndNoSecrets(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "hyperkv.yaml")
	if err := os.WriteFile(file, []byte("max_memory: 1GiB\nmasterauth: hunter2\nslowlog_max_len: 7\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, c, v := loggedIn(t, "--config", file)
	testkit.Must(t, c, "CONFIG", "SET", "slowlog-max-len", "9")
	got := map[string]string{}
	for _, s := range ask[[]console.Setting](v, "page", object{"name": "settings"}) {
		got[s.Name] = fmt.Sprint(s.Value, "|", s.Secret, "|", s.Origin)
	}
	for name, want := range map[string]string{"max_memory": "1073741824|false|file " + file + ":1", "masterauth": "|true|file " + file + ":2",
		"slowlog_max_len": "9|false|changed at run time", "auth_password": "|true|flag --auth-password", "databases": "16|false|default"} {
		equal(t, name, got[name], want)
	}

	testkit.Must(t, c, "ACL", "SETUSER", "ada", "on", ">pw", "+get", "~hers:*", "(+set ~inbox)")
	users := v.post("page", object{"name": "users"}, nil)
	has(t, users, "ada", "~hers:*", "~inbox")
	testkit.Must(t, c, "ACL", "SETUSER", "shop:eu", "~*", "db=1", "maxmemory=1mb", "maxclients=7")
	has(t, v.post("page", object{"name": "users"}, nil), "~* db=1", "user shop:eu", "0 of 7")
	hash := testkit.Must(t, c, "ACL", "GETUSER", "ada").Elems[3].Elems[0].Text()
	equal(t, "a password hash is shown", strings.Contains(users, hash), false)
}

func TestHistoryBeginsBeforeTheLogin(t *testing.T) {
	t.Parallel()
	s, c, first := loggedIn(t)
	testkit.Must(t, c, "CONFIG", "RESETSTAT") // testkit may have run INFO at the start
	testkit.Must(t, c, "ACL", "SETUSER", "ada", "on", ">pw", "+info")
	testkit.Eventually(t, "a sample with a latency", func() bool {
		testkit.Must(t, c, "SET", "k", "v")
		return slices.ContainsFunc(ask[watch.History](first, "history", nil).Figures[1].Lines[0].Values, func(v float64) bool { return v >= 0 })
	})
	v, before := s.visit(t), time.Now().UnixMilli()
	has(t, v.login("ada", "pw"), "200 ")
	h := ask[watch.History](v, "history", nil)
	equal(t, "a sample from before", h.Times[0] <= before && slices.Max(h.Figures[0].Lines[0].Values) > 0, true)
	equal(t, "latencies without LATENCY HISTOGRAM", slices.Max(h.Figures[1].Lines[0].Values), watch.Unknown)
	equal(t, "recording has run INFO", strings.Contains(testkit.Must(t, c, "INFO", "commandstats").Text(), "cmdstat_info"), false)
}

func TestPersistenceAndBackups(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, c, v := loggedIn(t, "--data-dir", dir, "--aof-enabled=true", "--snapshot-enabled=true")
	page := object{"name": "persistence"}
	has(t, v.post("page", page, nil), "everysec", "none since the start")
	testkit.Load(t, c, 123, func(i int) []string { return []string{"SET", strconv.Itoa(i), "v"} })
	has(t, v.post("snapshot", nil, nil), "200 ")
	awaitAnswer(v, "page", page, ` ago"},{"text":"123"}`)
	if out, code := testkit.RunProcess(t, testkit.ProcessSpec{Args: []string{"backup", dir, "--to", filepath.Join(t.TempDir(), "archive"), "--password", "secret"}}); code != 0 {
		t.Fatal(out)
	}
	has(t, v.post("page", page, nil), ` ago"},{"text":"1 GiB"}`)
}

func TestDoctorOverTLS(t *testing.T) {
	t.Parallel()
	own, port := testkit.NewAuthority(t, "ours").Sign("server"), strconv.Itoa(testkit.FreePort(t))
	p := testkit.StartProcess(t, testkit.ProcessSpec{Args: []string{"serve", "--port", "0", "--tls-port", strconv.Itoa(testkit.FreePort(t)), "--tls-cert", own.CertFile,
		"--tls-key", own.KeyFile, "--tls-auth-clients", "no", "--auth-password", "secret", "--metrics-port", port, "--data-dir", t.TempDir()}})
	testkit.Eventually(t, testkit.Last(p.Log), func() bool { return strings.Contains(p.Log(), "msg=ready") })
	v := server{url: "http://127.0.0.1:" + port}.visit(t)
	has(t, v.login("", "secret"), "200 ")
	has(t, v.post("doctor", nil, nil), `{"check":"server","level":"ok"`, `"check":"big-keys"`)
}

func TestTailIsBounded(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	type answer struct {
		ID, Dropped int
		Ended       string
		Messages    []struct {
			Channel, Data []byte
			Bytes         int
		}
	}
	id := ask[answer](v, "tail", object{"kind": "pattern", "channel": []byte("news.*")}).ID
	testkit.Load(t, c, 1000, func(int) []string { return []string{"PUBLISH", "news.\xff", strings.Repeat("x", 3000)} })
	received := 0
	testkit.Eventually(t, "each message is shown or counted", func() bool {
		a := ask[answer](v, "tail", object{"id": id})
		if n := len(a.Messages); n > 0 {
			m := a.Messages[0]
			equal(t, "a poll", fmt.Sprint(n <= 200, string(m.Channel), len(m.Data), m.Bytes), "truenews.\xff2048 3000")
		}
		received += len(a.Messages) + a.Dropped
		return received == 1000
	})

	// A session has one subscription, which ends with the session.
	ask[answer](v, "tail", object{"kind": "channel", "channel": []byte("news")})
	has(t, ask[answer](v, "tail", object{"id": id}).Ended, "Another tab")
	testkit.AwaitReply(t, c, "(integer) 0", "PUBSUB", "NUMPAT")
	has(t, v.post("page", object{"name": "channels"}, nil), `"text":"news"`)
	has(t, v.post("logout", nil, nil), "200 ")
	testkit.AwaitReply(t, c, "(integer) 0", "PUBLISH", "news", "gone")
}
