package console_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// markup is a name that would run if it were taken for HTML.
const markup = `<img/src=x/onerror=window.hit=1>`

// fill gives a server keys of all types.
func fill(t *testing.T, c *testkit.Conn) {
	for i := range 20 {
		pairs := []string{"MSET"}
		for j := range 100 {
			pairs = append(pairs, fmt.Sprintf("{%d}session:%d", i, j), strings.Repeat("s", 20+j*j/8))
		}
		testkit.Must(t, c, pairs...)
		testkit.Must(t, c, "HSET", fmt.Sprint("user:", i), "name", "Ada", "bio", strings.Repeat("b", 300*i))
	}
	testkit.Must(t, c, "RPUSH", "queue:mail", strings.Repeat("m", 200_000))
	testkit.Must(t, c, "SADD", "online", "ada", "bob")
	testkit.Must(t, c, "XADD", "events", "*", "kind", "login")
	testkit.Must(t, c, "SET", markup, strings.Repeat("x", 500_000))
}

// load keeps a server busy until the test ends. Its most used key is product:42.
func load(t *testing.T, c *testkit.Conn, name string) {
	testkit.Must(t, c, "CLIENT", "SETNAME", name)
	stop, stopped := make(chan struct{}), make(chan struct{})
	t.Cleanup(func() { close(stop); <-stopped })
	go func() {
		defer close(stopped)
		for {
			var burst []byte
			commands := [][]string{{"GET", "product:42"}, {"GET", "product:42"}, {"SET", "product:42", "lamp"}, {"ZINCRBY", "leaderboard", "1", strconv.Itoa(rand.N(500))},
				{"HGET", fmt.Sprint("user:", rand.N(1+rand.N(24))), "name"}, {"GET", fmt.Sprintf("{3}session:%d", rand.N(130))}}
			for _, command := range commands {
				burst = resp.AppendCommandString(burst, command...)
			}
			_ = c.Write(burst) // a server that is gone fails the test elsewhere
			for range commands {
				_, _ = c.Receive(patience)
			}
			select {
			case <-stop:
				return
			case <-time.After(time.Duration(1+rand.N(6)) * time.Millisecond):
			}
		}
	}()
}

// dwell lets the charts fill for a screenshot.
func dwell() {
	if *screenshots != "" {
		time.Sleep(8 * time.Second)
	}
}

func TestPage(t *testing.T) {
	t.Parallel()
	b := startBrowser(t)
	step := func(name string, f func(*testing.T, *browser)) {
		t.Run(name, func(t *testing.T) {
			outer := b.t
			b.t = t
			defer func() { b.t = outer }()
			f(t, b)
		})
	}
	step("single server", pageOfSingleServer)
	step("login", pageWithPassword)
	step("cluster", pageOfCluster)
	for _, url := range b.requests {
		if !strings.HasPrefix(url, "http://127.") && !strings.HasPrefix(url, "data:") {
			t.Errorf("the page has asked for %s", url)
		}
	}
}

func pageOfSingleServer(t *testing.T, b *browser) {
	s := start(t, "--worker-threads", "4", "--max-memory", "256MiB", "--slowlog-log-slower-than", "1ms")
	c := testkit.Connect(t, s.Server)
	fill(t, c)
	testkit.Must(t, c, "EVAL", "for i = 1, 2e6 do end", "0", markup)
	testkit.Must(t, c, "CONFIG", "SET", "slowlog-log-slower-than", "60000000") // so that it stays among the latest
	load(t, testkit.Connect(t, s.Server), "web-1")
	load(t, testkit.Connect(t, s.Server), markup)

	// On the server's own machine, and without a password, it opens at once.
	b.prefer("light")
	b.open(s.url)
	b.sees("#figures", "of 256 MiB")
	b.sees("[data-id=commands]", "ZINCRBY")
	b.sees("[data-id=hot] tbody tr", "product:42")
	b.sees("[data-id=shards] tbody tr:nth-child(4)", "3")
	b.sees("[data-id=slow]", "EVAL")
	b.await(`document.querySelector('.chart .first').getAttribute('d')`, " ") // a second point has come by itself
	dwell()
	b.photograph("overview-light")

	const background = "getComputedStyle(document.body).backgroundColor"
	b.await(background, "rgb(244, 245, 249)")
	b.prefer("dark")
	b.await(background, "rgb(13, 16, 23)")
	b.photograph("overview-dark")

	// All that follows is by the keyboard.
	b.press("2")
	b.sees("[data-id=types]", "stream")
	b.sees("[data-id=sizes]", "256 KiB to 1 MiB")
	b.sees("[data-id=big] tbody tr", markup)
	b.photograph("keys-dark")
	b.press("t", "3")
	b.await(background, "rgb(244, 245, 249)")
	b.sees("[data-id=clients]", markup)
	b.photograph("clients-light")
	b.press("/")
	b.await("document.activeElement.id", "line")
	b.enter(`SET greeting "` + markup + `\x1b\xff"`)
	b.sees("#output .reply", "OK")
	b.enter("GET greeting")
	b.sees("#output pre:last-child", `"`+markup+`\x1b\xff"`)
	b.enter("FLUSHALL")
	b.sees("#output .confirm", "cannot be undone")
	testkit.Expect(t, c, "(integer) 1", "EXISTS", "greeting")
	b.enter("HGETALL user:1")
	b.sees("#output pre:last-child", `) "Ada"`)
	b.press("ArrowUp", "ArrowUp")
	b.await("document.activeElement.value", "FLUSHALL")
	b.photograph("command-light")
	b.await("window.hit + ' ' + document.images.length", "undefined 0")

	// Nothing is wider than a phone.
	b.resize(375, 740)
	b.press("Escape")
	for i, shown := range []string{"[data-id=commands]", "[data-id=types]", "[data-id=clients]", "[data-id=alone]", "#terminal"} {
		b.press(strconv.Itoa(i + 1))
		b.sees(shown, "e")
		b.photograph(fmt.Sprint("phone-", i+1))
		b.await("[document.documentElement, ...document.querySelectorAll('.scroll')].every(e => e.scrollWidth <= e.clientWidth)", "true")
	}
	b.resize(1360, 900)

	b.press("Escape", "1", "p")
	b.sees("#pause", "Paused")
	b.press("p")
	s.Stop()
	b.sees("#alerts", "The server does not answer")
}

func pageWithPassword(t *testing.T, b *browser) {
	s := start(t, "--auth-password", "secret")
	c := s.admin(t)
	testkit.Must(t, c, "ACL", "SETUSER", "ada", "on", ">lovelace", "+info", "+get", "~*")
	b.open(s.url)
	b.sees("#login", "Password")
	b.enter("guess")
	b.sees("#refused", "wrong")
	b.photograph("login")
	b.value("document.getElementById('user').focus()")
	b.press("a", "d", "a", "Tab")
	b.enter("lovelace")
	b.sees("#logout", "ada")
	b.sees("#figures", "resident")
	b.sees("[data-id=hot]", "User ada has no permissions to run the 'sample|hot' command")
	b.photograph("restricted")
	b.await("'[' + document.cookie + ']'", "[]")

	b.call("Page.reload", nil, nil)
	b.sees("#figures", "resident")
	testkit.Must(t, c, "ACL", "SETUSER", "ada", "resetpass", ">another")
	b.sees("#refused", "The session has ended")
	b.await("document.querySelectorAll('.panel, .figure').length + ' left'", "0 left")
}

func pageOfCluster(t *testing.T, b *browser) {
	cluster := testkit.StartCluster(t, 3)
	fill(t, cluster.Dial(t, 0))
	load(t, cluster.Dial(t, 0), "web-1")
	// Nodes of tests listen on addresses of their own in 127.0.0.0/8.
	b.open(fmt.Sprintf("http://%s:%d/#cluster", cluster.Host(0), testkit.NodePort+1))
	b.sees("[data-id=nodes]", "a (this one)")
	b.sees("[data-id=groups]", "0-4095")
	b.photograph("cluster")
	b.press("2")
	b.sees("[data-id=big]", markup)
	b.press("5")
	b.await("document.activeElement.id", "line")
	b.enter("CLUSTER NODES")
	b.sees("#output .reply", "myself")
	for i, key := range []string{"a", "b", "c", "d"} { // one of each shard
		b.enter(fmt.Sprint("INCRBY ", key, " ", i))
		b.sees("#output pre:last-child", fmt.Sprint("(integer) ", i))
	}
	b.press("Escape", "4")
	_ = cluster.Nodes[2].Signal(syscall.SIGKILL)
	b.sees("#alerts", "Node c: down")
	b.sees("[data-id=groups]", "degraded")
	b.photograph("cluster-degraded")
}
