package embedded_test

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

// Every hidden key holds the word "secret" or a number near 424242, beside the member "m" that a command may name.
var (
	secretText   = regexp.MustCompile(`secret|4242\d\d`)
	hiddenValues = map[string]string{
		"string":     "SET K secret",
		"counter":    "SET K 424242",
		"list":       "RPUSH K secret secret m secret",
		"hash":       "HSET K m 424242 secret secret",
		"set":        "SADD K m secret",
		"sorted-set": "ZADD K 424242 m 1 secret",
		"geo":        "GEOADD K 1 1 m 1 1 secret",
		"stream":     "XADD K 1-0 m secret; XGROUP CREATE K m 0; XREADGROUP GROUP m m STREAMS K >",
		"json":       `JSON.SET K $ {"m":424242,"list":["secret"]}`,
		"cms":        "CMS.INITBYDIM K 8 2; CMS.INCRBY K m 424242",
		"topk":       "TOPK.RESERVE K 1; TOPK.ADD K secret",
		"tdigest":    "TDIGEST.CREATE K; TDIGEST.ADD K 424242",
		"suggestion": "FT.SUGADD K msecret 1",
	}
)

func fillHidden(t *testing.T, admin *testkit.Conn) {
	commands := [][]string{{"FLUSHALL"}, {"FT.CREATE", "m", "PREFIX", "1", "hidden:", "SCHEMA", "secret", "TAG"}}
	for kind, lines := range hiddenValues {
		for line := range strings.SplitSeq(lines, "; ") {
			commands = append(commands, strings.Fields(strings.Replace(line, " K", " hidden:"+kind, 1)))
		}
	}
	testkit.Load(t, admin, len(commands), func(i int) []string { return commands[i] })
}

func pickOne(random *rand.Rand, words ...string) string { return words[random.IntN(len(words))] }

// drawValue chooses arguments that often reach the hidden keys' contents, and never make a command wait long.
func drawValue(random *rand.Rand, g testkit.Grammar, kinds []string) func(name, kind string) string {
	family, _, _ := strings.Cut(strings.ToLower(g.Words[0]), ".")
	if own := slices.IndexFunc(kinds, func(kind string) bool { return kind == g.Group || kind == family }); own >= 0 && g.Group != "string" {
		kinds = kinds[own : own+1]
	} else if g.Group == "string" {
		kinds = []string{"string", "counter"}
	}
	return func(name, kind string) string {
		switch {
		case name == "timeout" && kind == "double":
			return "0.001"
		case name == "timeout" || name == "milliseconds":
			return "1"
		case kind == "key" && random.IntN(4) == 0:
			return "own"
		case kind == "key":
			return "hidden:" + pickOne(random, kinds...)
		case name == "index" && g.Group == "search":
			return "m"
		case kind == "pattern" || name == "query":
			return pickOne(random, "*", "hidden:*")
		case name == "cursor" || name == "min-idle-time":
			return "0"
		case name == "id" || name == "lastid":
			return "1-0"
		case name == "path":
			return pickOne(random, "$", "$.m", "$.list")
		case name == "script":
			return "return redis.call('GET', 'hidden:string')"
		case kind != "string":
			return pickOne(random, "0", "1", "2", "20", "-1")
		case slices.Contains([]string{"field", "member", "item", "group", "consumer", "index", "prefix"}, name):
			return "m"
		}
		return pickOne(random, "0", "1", "-", "+", "m")
	}
}

func login(t *testing.T, addr, user string) *testkit.Conn {
	conn := testkit.ConnectTo(t, "tcp", addr)
	testkit.Must(t, conn, "AUTH", user, "-")
	return conn
}

func addUser(t *testing.T, admin testkit.Doer, name, rules string) {
	testkit.Must(t, admin, append([]string{"ACL", "SETUSER", name, "on", "nopass"}, strings.Fields(rules)...)...)
}

// No command of the table, with whatever options, shows a value to a user who may not read it, or copies it to where that user may.
// The same commands of a reader prove that the test would notice.
func TestNoCommandShowsWhatItsUserMayNotRead(t *testing.T) {
	c := familykit.Serve(t, map[string]string{"worker_threads": "3"}, embedded.Families()...)
	admin := testkit.ConnectTo(t, "tcp", c.Addr)
	conns := map[string]*testkit.Conn{}
	for name, keys := range map[string]string{"reader": "~hidden:*", "writer": "%W~hidden:*", "outsider": "", "neighbour": "(db=1 ~* +@all -@admin) db=0"} {
		addUser(t, admin, name, "~own +@all -@admin "+keys)
		conns[name] = login(t, c.Addr, name)
	}
	var kinds, shown []string
	for kind := range hiddenValues {
		kinds = append(kinds, kind)
	}
	slices.Sort(kinds)
	random, isIntact := rand.New(rand.NewPCG(1, 1)), false
	grammars, err := testkit.Grammars(admin)
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range grammars {
		// These change the connection or the server, or open a connection. The commands of an operator show everything.
		if slices.ContainsFunc(g.Categories, func(name string) bool { return strings.Contains("@admin @connection @transaction", name) }) ||
			strings.HasSuffix(g.Name(), "SUBSCRIBE") || g.Name() == "MIGRATE" || g.Words[0] == "BULKDEL" || g.Name() == "SCRIPT|DEBUG" {
			continue
		}
		drawn := map[string]bool{}
		for range testkit.Size(300, 40) {
			args := g.Draw(random, drawValue(random, g, kinds))
			line := strings.Join(args, " ")
			if drawn[line] {
				continue
			}
			drawn[line] = true
			for _, user := range []string{"outsider", "neighbour", "writer", "reader"} {
				if !isIntact {
					fillHidden(t, admin)
				}
				reply := testkit.Ask(t, conns[user], args...)
				isIntact = strings.HasPrefix(reply, "(error)") || slices.Contains(g.Categories, "@read")
				if !isIntact {
					reply += testkit.Ask(t, admin, "DUMP", "own")
				}
				showsValue := secretText.MatchString(reply) && g.Group != "server" && g.Name() != "SCRIPT|LOAD" // which have numbers of their own
				showsName := strings.Contains(reply, "hidden:") && namesNone(args)
				switch {
				case user == "reader" && (showsValue || showsName):
					shown = append(shown, g.Name())
				case showsValue || showsName && user != "writer":
					t.Fatalf("%s shows the %s %s", line, user, reply)
				}
			}
		}
	}
	shown = slices.Compact(shown)
	for _, name := range strings.Fields("XCLAIM XAUTOCLAIM ZADD TOPK.INCRBY CMS.INCRBY KEYS SCAN RANDOMKEY GETDEL LMOVE EVAL FT.SEARCH JSON.GET") {
		if !slices.Contains(shown, name) {
			t.Errorf("no draw of %s has shown the reader anything", name)
		}
	}
	if len(shown) < 80 {
		t.Errorf("only %d commands have shown the reader anything: %q", len(shown), shown)
	}
}

// namesNone reports whether no argument has the prefix of the hidden keys, which a reply may repeat.
func namesNone(args []string) bool {
	return !slices.ContainsFunc(args, func(arg string) bool { return arg != "hidden:*" && strings.Contains(arg, "hidden:") })
}

// A comparison that fails changes nothing, so a user could try one guess after another.
func TestComparisonsNeedReadAccess(t *testing.T) {
	c := newCache(t, "noeviction")
	addUser(t, testkit.ConnectTo(t, "tcp", c.Addr), "writer", "%W~pin +@all")
	writer := login(t, c.Addr, "writer")
	guesses := []string{"DELIFEQ pin 0000"}
	for _, comparison := range []string{"IFEQ 0000", "ifne 0000", "IFDEQ 0123456789abcdef", "IFDNE 0123456789abcdef"} {
		guesses = append(guesses, "SET pin x "+comparison, "SET pin x EX 9 "+comparison, "DELEX pin "+comparison)
	}
	testkit.Must(t, writer, "SET", "pin", "4242", "NX")
	for _, guess := range guesses {
		if reply := testkit.Ask(t, writer, strings.Fields(guess)...); !strings.Contains(reply, "NOPERM") {
			t.Errorf("%s answers %s", guess, reply)
		}
	}
	testkit.Expect(t, writer, "(integer) 1", "DELEX", "pin")
}

func TestRandomKeyFindsAUsersOnlyKey(t *testing.T) {
	c := newCache(t, "noeviction")
	admin := testkit.ConnectTo(t, "tcp", c.Addr)
	addUser(t, admin, "shop", "~shop:* +@all")
	shop := login(t, c.Addr, "shop")
	testkit.Load(t, admin, 5000, func(i int) []string { return []string{"SET", strconv.Itoa(i), ""} })
	testkit.Expect(t, shop, "(nil)", "RANDOMKEY")
	testkit.Must(t, shop, "SET", "shop:1", "")
	for range 10 {
		testkit.Expect(t, shop, `"shop:1"`, "RANDOMKEY")
	}
}

// pushesUntil returns what a connection is sent, up to the first message that has a word.
func pushesUntil(t *testing.T, conn *testkit.Conn, word string) (all string) {
	t.Helper()
	for !strings.Contains(all, word) {
		v, err := conn.Receive(testkit.Patience)
		if err != nil {
			t.Fatalf("%v, after %s", err, all)
		}
		all += v.String() + "\n"
	}
	return all
}

func TestEventsNameOnlyReadableKeys(t *testing.T) {
	for _, rules := range []string{"%R~shop:*", "~shop:* %W~*", "~shop:* (db=1 ~*)"} {
		for _, padding := range []int{0, 20 << 10} {
			c := newCache(t, "noeviction")
			admin := testkit.ConnectTo(t, "tcp", c.Addr)
			c.must("CONFIG", "SET", "notify-keyspace-events", "KEASTIV")
			addUser(t, admin, "shop", "&* +@all "+rules)
			shop := login(t, c.Addr, "shop")
			testkit.Must(t, shop, "PSUBSCRIBE", "*")
			field := strings.Repeat("f", padding)
			c.must("HSET", "hidden|shop:1", "shop:"+field, "v")
			c.must("HSET", "shop:1|x", field, "v")
			c.must("PUBLISH", "end", "")
			heard := pushesUntil(t, shop, `"end"`)
			if strings.Contains(heard, "hidden") || strings.Count(heard, "shop:1") != 6 {
				t.Errorf("a user with %s hears %.2000s", rules, heard)
			}
		}
	}
}

func TestInvalidationsNameOnlyReadableKeys(t *testing.T) {
	f := func(mode string, loseKey func(admin, shop *testkit.Conn) (listener *testkit.Conn)) {
		t.Helper()
		c := newCache(t, "noeviction")
		admin := testkit.ConnectTo(t, "tcp", c.Addr)
		addUser(t, admin, "shop", "~shop:* ~old &* +@all")
		addUser(t, admin, "guest", "~shop:* &* +@all")
		shop := login(t, c.Addr, "shop")
		testkit.Must(t, shop, "HELLO", "3")
		testkit.Must(t, shop, strings.Fields("CLIENT TRACKING "+mode)...)
		testkit.Must(t, shop, "MGET", "old", "shop:1")
		c.must("SET", "hidden", "1")
		c.must("SET", "shop:1", "1")
		if heard := pushesUntil(t, shop, "shop:1"); strings.Contains(heard, "hidden") || strings.Contains(heard, "nil") {
			t.Errorf("%s: %s", mode, heard)
		}
		listener := loseKey(admin, shop)
		c.must("SET", "old", "1")
		// The client may still have a copy, so it has to empty its cache.
		if heard := pushesUntil(t, listener, "invalidate"); strings.Contains(heard, "old") || !strings.Contains(heard, "nil") {
			t.Errorf("%s, after the key was lost: %s", mode, heard)
		}
	}
	for _, mode := range []string{"ON", "ON BCAST"} {
		f(mode, func(admin, shop *testkit.Conn) *testkit.Conn {
			addUser(t, admin, "shop", "resetkeys ~shop:* %W~old")
			return shop
		})
		f(mode, func(admin, shop *testkit.Conn) *testkit.Conn {
			addUser(t, admin, "shop", "db=1")
			return shop
		})
		f(mode, func(_, shop *testkit.Conn) *testkit.Conn {
			testkit.Must(t, shop, "AUTH", "guest", "-")
			return shop
		})
		f(mode, func(admin, shop *testkit.Conn) *testkit.Conn {
			testkit.Must(t, admin, "HELLO", "3", "AUTH", "guest", "-")
			id := strconv.FormatInt(testkit.Must(t, admin, "CLIENT", "ID").Int, 10)
			testkit.Must(t, shop, strings.Fields("CLIENT TRACKING "+mode+" REDIRECT "+id)...)
			return admin
		})
	}
}

func TestFeedsEndWithTheirPermission(t *testing.T) {
	for _, begin := range []string{"SUBSCRIBE pay", "PSUBSCRIBE pay", "SSUBSCRIBE pay", "MONITOR"} {
		for _, change := range []string{"AUTH guest -", "HELLO 3 AUTH guest -", "MULTI; AUTH guest -; EXEC", "AUTH peer -"} {
			t.Run(begin+" and "+change, func(t *testing.T) {
				c := newCache(t, "noeviction")
				admin := testkit.ConnectTo(t, "tcp", c.Addr)
				addUser(t, admin, "payroll", "&* +@all")
				addUser(t, admin, "peer", "&pay +@all")
				addUser(t, admin, "guest", "+@all -monitor")
				conn := login(t, c.Addr, "payroll")
				testkit.Must(t, conn, "HELLO", "3")
				testkit.Must(t, conn, strings.Fields(begin)...)
				for line := range strings.SplitSeq(change, "; ") {
					if err := conn.Send(strings.Fields(line)...); err != nil {
						t.Fatal(err)
					}
				}
				if change == "AUTH peer -" {
					pushesUntil(t, conn, "OK")
					c.must("PUBLISH", "pay", "salary")
					c.must("SPUBLISH", "pay", "salary")
					pushesUntil(t, conn, "salary")
					addUser(t, admin, "peer", "-@all")
				} else {
					pushesUntil(t, conn, "NOPERM")
					addUser(t, admin, "payroll", "resetchannels -monitor")
				}
				var err error
				for err == nil {
					_, err = conn.Receive(testkit.Patience)
				}
				if !testkit.IsClosed(err) {
					t.Errorf("the connection stays open: %v", err)
				}
			})
		}
	}
}

func TestOnlySearchGrantsDefinitions(t *testing.T) {
	c := newCache(t, "noeviction")
	admin := testkit.ConnectTo(t, "tcp", c.Addr)
	for rules, wantAllowed := range map[string]bool{"+@read +@write +@slow": false, "+@all -@write": false, "+@search": true, "+@all -@admin": true} {
		addUser(t, admin, "app", "reset on ~* "+rules)
		for line := range strings.SplitSeq("FT.CREATE i SCHEMA f TAG,FT._CREATEIFNX i SCHEMA f TAG,FT.ALTER i SCHEMA ADD f TAG,FT.ALIASADD a i,"+
			"FT.ALIASUPDATE a i,FT.ALIASDEL a,FT._ALIASDELIFX a,FT.SYNUPDATE i g w,FT.DICTADD d w,FT.DICTDEL d w", ",") {
			if reply := testkit.Ask(t, admin, strings.Fields("ACL DRYRUN app "+line)...); (reply == "OK") != wantAllowed {
				t.Errorf("%s with %s: %s", line, rules, reply)
			}
		}
	}
	addUser(t, admin, "app", "reset on ~* +@read")
	if reply := testkit.Ask(t, admin, "ACL", "DRYRUN", "app", "FT._LIST"); reply == "OK" {
		t.Error("@read grants FT._LIST")
	}
}
