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

// order has a number that JavaScript would round.
const order = `{"id":9007199254740993,"customer":{"name":"Ada Lovelace","city":"London"},"items":[{"sku":"lamp","count":2,"price":19.90}],"coupons":[],"paid":true}`

// fill gives a server keys of all types.
func fill(t *testing.T, c *testkit.Conn) {
	for i := range 20 {
		pairs := []string{"MSET"}
		for j := range 100 {
			pairs = append(pairs, fmt.Sprintf("session:{%d}:%d", i, j), strings.Repeat("s", 20+j*j/8))
		}
		testkit.Must(t, c, pairs...)
		testkit.Must(t, c, "HSET", fmt.Sprint("user:", i), "name", "Ada", "bio", strings.Repeat("b", 300*i))
	}
	testkit.Must(t, c, "SET", "order:1001", order, "EX", "86400")
	testkit.Must(t, c, "SET", "order:1002", order, "EX", "3600")
	testkit.Must(t, c, "RPUSH", "order:pending", "1001", "1002")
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
				{"HGET", fmt.Sprint("user:", rand.N(1+rand.N(24))), "name"}, {"GET", fmt.Sprintf("session:{3}:%d", rand.N(130))}}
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
	b.step("single server", pageOfSingleServer)
	b.step("key browser", pageOfKeyBrowser)
	b.step("site", pageOfSite)
	b.step("login", pageWithPassword)
	b.step("cluster", pageOfCluster)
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
	b.sees(".figure:nth-child(3) .y", "iB")
	b.sees(".figure .x", "now")
	b.sees(".figure .legend", "errors/s")
	dwell()
	b.photograph("overview-light")

	const background = "getComputedStyle(document.body).backgroundColor"
	b.await(background, "rgb(244, 245, 249)")
	b.prefer("dark")
	b.await(background, "rgb(13, 16, 23)")
	b.photograph("overview-dark")

	// All that follows is by the keyboard.
	b.press("3")
	b.sees("[data-id=types]", "stream")
	b.sees("[data-id=sizes]", "256 KiB to 1 MiB")
	b.sees("[data-id=big] tbody tr", markup)
	b.photograph("keys-dark")
	b.press("t", "4")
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
	b.fill("#line", "help config get")
	b.press("Enter")
	b.sees("#output pre:last-child", "CONFIG GET parameter [parameter ...]")
	b.fill("#line", "zrangest")
	b.press("Tab")
	b.sees("#hint", "ZRANGESTORE dst src")
	b.fill("#line", "set k v keep")
	b.press("Tab")
	b.await("document.activeElement.value", "set k v KEEPTTL ")
	b.photograph("command-light")

	b.turnTo("Channels")
	b.click("#listen", "Subscribe")
	b.sees("#tail-state", "subscribed")
	testkit.Must(t, c, "PUBLISH", markup, markup+"\xff")
	b.sees("#messages", markup+`\xff`)
	b.fill("#publish-channel", "news")
	b.fill("#publish-message", "grüß dich")
	b.press("Enter")
	b.sees("#messages li", "grüß dich")
	b.photograph("channels")
	b.turnTo("Persistence")
	testkit.AwaitReply(t, c, "(integer) 0", "PUBSUB", "NUMPAT")
	b.click("#save", "snapshot")
	b.sees("[data-id=snapshots]", "ago")
	b.photograph("persistence")
	testkit.Must(t, c, "ACL", "SETUSER", markup, "on", ">pw", "+@read", "~cache:*")
	b.turnTo("Users")
	b.sees("[data-id=users]", markup)
	b.photograph("users")
	b.turnTo("Settings")
	b.fill("#settings-filter", "maxmemory")
	b.sees("#settings-rows tr", "flag --max-memory")
	b.photograph("settings")
	b.turnTo("Doctor")
	b.click("#examine", "Run")
	b.sees("#findings", "big-keys")
	b.photograph("doctor")
	b.await("window.hit + ' ' + document.images.length", "undefined 0")

	// Nothing is wider than a phone.
	b.resize(375, 740)
	for page, shown := range map[string]string{"Overview": "[data-id=commands]", "Browser": "#tree", "Analysis": "[data-id=types]", "Clients": "[data-id=clients]",
		"Cluster": "[data-id=alone]", "Channels": "#messages", "Persistence": "[data-id=snapshots]", "Users": "[data-id=users]", "Settings": "#settings-rows",
		"Doctor": "#findings", "Command": "#terminal"} {
		b.turnTo(page)
		b.sees(shown, "e")
		b.fitsPhone(page)
	}
	b.resize(1360, 900)

	b.turnTo("Overview")
	b.press("p")
	b.sees("#pause", "Paused")
	b.press("p")
	s.Stop()
	b.sees("#alerts", "The server does not answer")
}

func (b *browser) fitsPhone(name string) {
	b.t.Helper()
	b.photograph("phone-" + name)
	b.await("[document.documentElement, ...document.querySelectorAll('.scroll, #key, #tree')].every(e => e.scrollWidth <= e.clientWidth)", "true")
}

func pageOfKeyBrowser(t *testing.T, b *browser) {
	s := start(t, "--worker-threads", "4", "--enable-debug-command", "yes")
	b.prefer("light")
	c := testkit.Connect(t, s.Server)
	fill(t, c)
	testkit.Must(t, c, "DEL", markup)
	testkit.Inline{TB: t, Conn: c}.Post("DEBUG POPULATE 1300000 cache")
	if v, err := c.Receive(testkit.Patience); v.Text() != "OK" { // under the race detector, this takes longer than a reply may
		t.Fatal(v, err)
	}

	// The scan that the page has started by itself pauses.
	b.open(s.url + "/#browser")
	b.sees("#found", "stopped at")
	b.click("#stop", "Continue")
	b.sees("#tree", "1,300,000 keys")
	b.click(".entry", "order:")
	b.click(".entry", "1001")
	b.sees("#key .content", "{\n  \"id\": 9007199254740993,\n")
	b.sees("#key .facts", "Shard")
	b.await("document.getElementById('progress').hidden", "true")
	b.value("document.activeElement.blur()")
	b.resize(1280, 700)
	b.photograph("browser") // docs/console.png
	b.resize(1360, 900)
	b.click(".formats button", "Hex")
	b.sees("#key .content", "00000000  7b 22 69 64")
	testkit.Must(t, c, "FLUSHALL")
	fill(t, c)

	// An edit keeps the TTL, and stops at another client's change.
	b.click(".actions button", "Edit")
	b.fill("#dialog textarea", "mine ü")
	testkit.Must(t, c, "APPEND", "order:1001", " ")
	b.click("#dialog-accept", "Save")
	b.sees("#dialog-problem", "another client has changed")
	b.photograph("conflict")
	b.click("#dialog-cancel", "Cancel")
	b.click(".actions button", "Reload")
	b.sees("#key .facts", fmt.Sprint(len(order)+1, " bytes"))
	b.click(".actions button", "Edit")
	b.fill("#dialog textarea", "mine ü")
	b.click("#dialog-accept", "Save")
	b.sees("#key .content", "mine ü")
	equal(t, "the TTL is kept", testkit.Must(t, c, "TTL", "order:1001").Int > 80000, true)

	// All bytes survive an edit, and stay text.
	name, value := markup+"\xff\u202e", []byte(markup+"\r\n\ufeffé\\x41")
	for i := range 256 {
		value = append(value, byte(i))
	}
	testkit.Must(t, c, "HSET", name, name, string(value))
	b.fill("#pattern", `\xff`)
	b.press("Enter")
	b.click(".entry", markup+`\xff\xe2\x80\xae`)
	b.sees("#key .rows", markup+`\r\n`)
	b.photograph("browser-hash")
	b.click(".rows button", "Edit")
	b.value("(e => e.value += '!')(document.querySelector('#dialog textarea'))")
	b.click("#dialog-accept", "Save")
	b.await("document.getElementById('dialog').open", "false")
	equal(t, "the value", testkit.Must(t, c, "HGET", name, name).Text(), string(value)+"!")
	b.click(".actions button", "Set TTL")
	b.enter("7200")
	b.sees("#tree", "TTL ")
	b.await("document.getElementById('dialog').open", "false")
	equal(t, "the new TTL", testkit.Must(t, c, "TTL", name).Int > 7000, true)
	b.resize(375, 740)
	b.fitsPhone("key")
	b.click(".actions button", "Delete")
	b.fitsPhone("dialog")
	b.click("#dialog-accept", "Delete")
	b.sees("#tree", "No keys match")
	b.resize(1360, 900)

	b.click("#new-key", "New")
	b.fill("#dialog textarea", "fresh")
	b.fill("#dialog .fields textarea", "value")
	b.click("#dialog-accept", "Create")
	b.sees("#key .content", "value")
	testkit.Expect(t, c, `"value"`, "GET", "fresh")

	// A flat list comes in pages.
	b.fill("#separator", "|")
	b.fill("#pattern", "session:*")
	b.press("Enter")
	b.sees("#tree", "1,800 more keys")
	b.click("#tree button", "Next")
	b.sees("#tree", "1,600 more keys")
	b.await("window.hit + ' ' + document.images.length", "undefined 0")
	b.click("#logout", "Log out")
	b.await("/session:|fresh/.test(document.querySelector('main').textContent)", "false")
}

func pageOfSite(t *testing.T, b *browser) {
	s := start(t, "--site-id", "1", "--site-port", strconv.Itoa(testkit.FreePort(t)), "--site-peers", fmt.Sprint("2=127.0.0.1:", testkit.FreePort(t)))
	c := testkit.Connect(t, s.Server)
	testkit.Load(t, c, 150, func(i int) []string { return []string{"RPUSH", "a list", fmt.Sprint("element ", i)} })
	testkit.Must(t, c, "SADD", "a set", "ada", "bob")
	testkit.Must(t, c, "ZADD", "scores", "1.5", "ada")
	testkit.Must(t, c, "XADD", "events", "*", "kind", "login", "who", order)

	// The charts begin before the login.
	v := s.visitNear(t)
	has(t, v.login("", ""), "200 ")
	awaitAnswer(v, "history", nil, `"times":[1`)
	b.open(s.url)
	b.await("nodeCharts.times[0] < shownPicture.times[0]", "true")

	b.turnTo("Browser")
	b.click(".entry", "a list")
	b.click(".pager button", "Next")
	b.sees("#key .rows tbody tr", "element 100")
	b.click(".rows button", "Remove")
	b.click("#dialog-accept", "Remove")
	b.sees("#key .rows tbody tr", "element 101")
	b.click(".entry", "a set")
	b.sees("#key .facts", "orset")
	b.click(".merge summary", "Merge state")
	b.sees(".merge", "written by 1.")
	b.click(".actions button", "Add member")
	b.fill("#dialog textarea", "cy")
	b.click("#dialog-accept", "Add")
	b.sees("#key .facts", "3 members")
	b.photograph("browser-site")
	b.click(".entry", "scores")
	b.sees("#key .rows", "1.5")
	b.click(".rows button", "Edit")
	b.fill("#dialog textarea", "7")
	b.press("Enter")
	testkit.AwaitReply(t, c, `"7"`, "ZSCORE", "scores", "ada")
	b.await("document.getElementById('dialog').open", "false")
	b.click(".entry", "events")
	b.sees("#key .rows", "kind: login, who: {")
	b.click(".rows button", "View")
	b.sees("#dialog", `"city": "London"`)
	b.photograph("stream-entry")
	b.click("#dialog-cancel", "Close")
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
	cluster := testkit.StartCluster(t, 3, "--cluster-election-timeout", "2s")
	fill(t, cluster.Dial(t, 0))
	load(t, cluster.Dial(t, 0), "web-1")
	// Nodes of tests listen on addresses of their own in 127.0.0.0/8.
	b.open(fmt.Sprintf("http://%s:%d/#cluster", cluster.Host(0), testkit.NodePort+1))
	b.sees("[data-id=nodes]", "a (this node)")
	b.sees("#totals", "on 3 of 3 nodes")
	b.sees("[data-id=load] a", "b")
	b.sees("[data-id=groups]", "0-4095")
	b.photograph("cluster")
	b.resize(375, 740)
	b.fitsPhone("whole-cluster")
	b.resize(1360, 900)
	b.press("3")
	b.sees("#page-keys .scope", "Node a only")
	b.sees("[data-id=big]", markup)
	b.press("/")
	b.await("document.activeElement.id", "line")
	b.enter("CLUSTER NODES")
	b.sees("#output .reply", "myself")
	for i, key := range []string{"a", "b", "c", "d"} { // one of each shard
		b.enter(fmt.Sprint("INCRBY ", key, " ", i))
		b.sees("#output pre:last-child", fmt.Sprint("(integer) ", i))
	}
	b.press("Escape", "5")
	_ = cluster.Nodes[2].Signal(syscall.SIGKILL)
	b.sees("#alerts", "Node c: down")
	b.sees("[data-id=groups]", "degraded")
	b.sees("#cluster-problem", "have not answered: c")
	b.sees("[data-id=load]", "no link to c")
	b.photograph("cluster-degraded")
}
