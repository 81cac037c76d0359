package server_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

// addTenant is the user of docs/tenants.md. With a maxmemory of 1 MiB, its connections are refused at 5 MiB and closed at 9 MiB.
const addTenant = "ACL SETUSER shop on nopass db=1 ~* &shop:* +@all -@admin -@dangerous maxmemory=1mb"

var page = strings.Repeat(kilobyte, 100)

func serveTenant(t *testing.T) (s *familykit.Server, operator, shop caller) {
	s = familykit.Serve(t, map[string]string{"worker_threads": "2", "eviction_policy": "noeviction"}, embedded.Families()...)
	return s, dial(t, s, addTenant), dialShop(t, s)
}

func dialShop(t *testing.T, s *familykit.Server) caller { return dial(t, s, "AUTH shop x", "SELECT 1") }

// untilOOM sends a line at most so many times, with a number in place of #, and returns how many replies came before an OOM.
func (c caller) untilOOM(times int, line string) int {
	c.t.Helper()
	for i := range times {
		if strings.HasPrefix(c.ask(strings.ReplaceAll(line, "#", strconv.Itoa(i))), "(error) OOM") {
			return i
		}
	}
	return times
}

func TestTransactionsOfATenantShareItsAllowance(t *testing.T) {
	s, operator, _ := serveTenant(t)
	testkit.Must(t, operator, "CONFIG", "SET", "database-limits", "db=2 maxmemory=1mb")
	operator.expect("ACL SETUSER bank on nopass db=2 +@all", "OK")
	for _, login := range []string{"AUTH shop x", "SELECT 2", "AUTH bank x"} {
		first, second := dial(t, s, login, "MULTI"), dial(t, s, login, "MULTI")
		if one, two := first.untilOOM(30, "ECHO "+page), second.untilOOM(100, "ECHO "+page); one != 30 || two < 15 || two > 25 {
			t.Fatalf("%s: %d and %d pages were queued", login, one, two)
		}
		second.expect("PING", "OOM")
		if more := first.untilOOM(10, "ECHO "+page); more != 10 {
			t.Errorf("%s: the refused transaction still holds memory", login)
		}
		second.expect("EXEC", "EXECABORT")
		second.expect("PING", "PONG")
		first.expect("DISCARD", "OK")
	}
	shop := dial(t, s, "AUTH shop x", "MULTI")
	if operator.expect("ACL SETUSER shop resetlimits", "OK"); shop.untilOOM(100, "ECHO "+page) != 100 {
		t.Error("a limit that was lifted still holds")
	}
}

func TestALargeCommandOfATenantIsDiscarded(t *testing.T) {
	_, _, shop := serveTenant(t)
	for _, command := range [][]string{
		{"SET", "k", strings.Repeat(page, 120)}, {"GET", strings.Repeat(page, 120)}, append([]string{"MGET"}, slices.Repeat([]string{kilobyte}, 12000)...),
	} {
		if got := testkit.Ask(t, shop, command...); !strings.Contains(got, "OOM this command alone needs more") {
			t.Errorf("%s: %.80s", command[0], got)
		}
		shop.expect("PING", "PONG")
	}
}

func TestWatchesAndSubscriptionsOfATenantAreBounded(t *testing.T) {
	for _, command := range []string{"WATCH", "SUBSCRIBE", "SSUBSCRIBE"} {
		_, _, shop := serveTenant(t)
		if n := shop.untilOOM(100, command+" shop:#"+page); n < 40 || n > 55 {
			t.Errorf("%s has taken %d pages", command, n)
		}
		// Without its watch, the transaction behind a WATCH must not run.
		if _, err := shop.Do("PING"); (err != nil) != (command == "WATCH") {
			t.Errorf("after a refused %s: %v", command, err)
		}
	}
}

func TestWaitsOfATenantAreBounded(t *testing.T) {
	var keys string
	for i := range 6000 { // which take about 2 MiB while a command waits for them
		keys += " k" + strconv.Itoa(i)
	}
	for _, line := range []string{"BLPOP" + keys + " 0", "BZMPOP 0 6000" + keys + " MIN"} {
		s, operator, third := serveTenant(t)
		for _, blocked := range []string{"1", "2"} {
			_ = dialShop(t, s).Send(strings.Fields(line)...) // INFO tells
			testkit.AwaitReply(t, operator, "blocked_clients:"+blocked, "INFO", "clients")
		}
		third.expect(line, "OOM")
		third.expect("XREAD BLOCK 0 STREAMS"+keys+strings.Repeat(" 0", 6000), "OOM")
		third.expect("XREAD STREAMS"+keys+strings.Repeat(" 0", 6000), "nil")
		third.expect("BLPOP k 0.001", "nil")
	}
}

func TestConnectionsOfATenantThatHoldTooMuchAreClosed(t *testing.T) {
	for _, line := range []string{"CLIENT SETNAME %s", "CLIENT SETINFO lib-name %s", "CLIENT TRACKING ON BCAST PREFIX %s", "BLPOP %s 0"} {
		s, neighbour, modest := serveTenant(t)
		neighbour.expect("CLIENT SETNAME "+strings.Repeat(page, 30), "OK")
		for range 14 {
			_ = dialShop(t, s).Send(strings.Fields(fmt.Sprintf(line, strings.Repeat(page, 9)))...) // it may be closed meanwhile
		}
		testkit.Eventually(t, line+" closes connections", func() bool { return s.Totals.EvictedClients.Load() >= 3 })
		neighbour.expect("PING", "PONG")
		modest.expect("PING", "PONG")
	}
}

func TestIdleBuffersCloseNoConnectionOfATenant(t *testing.T) {
	s, _, _ := serveTenant(t)
	var pool []caller
	for i := range 20 {
		pool = append(pool, dialShop(t, s))
		pool[i].expect("EXISTS "+strings.Repeat(page, 9), "0")
	}
	for _, c := range pool {
		c.expect("PING", "PONG")
	}
}

func TestRepliesAndScriptsOfATenantAreBounded(t *testing.T) {
	_, operator, shop := serveTenant(t)
	operator.expect("SELECT 1", "OK")
	shop.expect("SET k "+page, "OK")
	shop.expect("SADD s "+page, "1")
	shop.expect("HSET h f "+page, "1")
	shop.expect("RPUSH l"+strings.Repeat(" k", 80), "80")
	shop.untilOOM(80, "XADD x * f v")
	shop.expect("XGROUP CREATE x g 0", "OK")
	shop.expect("XREADGROUP GROUP g "+page+" STREAMS x >", "f")
	operator.expect("ACL SETUSER shop +sort", "OK")
	for _, command := range [][]string{
		strings.Fields("MGET" + strings.Repeat(" k", 80)), {"SRANDMEMBER", "s", "-80"},
		strings.Fields("HGETEX h EX 999 FIELDS 80" + strings.Repeat(" f", 80)), strings.Fields("XPENDING x g - + 80"),
		strings.Fields("XINFO STREAM x FULL COUNT 0"), strings.Fields("SORT l BY * ALPHA LIMIT 0 1"),
		{"EVAL", "return #string.rep('x', 8e6)", "0"},
		{"EVAL", "for i = 1, 80 do redis.call('publish', 'shop:c', ARGV[1]) end", "0", page},
	} {
		if v, err := shop.Do(command...); err != nil || v.Err() == nil {
			t.Errorf("%.20q is not refused: %v", command[:2], err)
		}
		testkit.Must(t, operator, command...)
	}
}

func TestRepliesOfWritesInATransactionOfATenantAreBounded(t *testing.T) {
	_, _, shop := serveTenant(t)
	shop.expect("SET k "+page, "OK")
	shop.expect("MULTI", "OK")
	shop.untilOOM(80, "GETEX k")
	shop.expect("INCR n", "QUEUED")
	if replies := testkit.Must(t, shop, "EXEC").Elems; replies[0].Err() != nil || replies[79].Err() == nil || replies[80].Int != 1 {
		t.Errorf("%.20s, %.20s, %s", replies[0], replies[79], replies[80])
	}
}

// A stalledOutlet is a connection whose client reads nothing.
type stalledOutlet struct{ unsent int }

func (o *stalledOutlet) Write(p []byte)            { o.unsent += len(p) }
func (o *stalledOutlet) WriteAnyway(p []byte)      { o.Write(p) }
func (o *stalledOutlet) Unsent() int               { return o.unsent }
func (o *stalledOutlet) NotifyDrained(int, func()) {}
func (o *stalledOutlet) Close()                    {}

func TestNoKeyIsEvictedForAConnectionOfATenantThatIsBeingClosed(t *testing.T) {
	s := familykit.Serve(t, map[string]string{"max_memory": "64mb", "eviction_policy": "allkeys-lru", "database_limits": "db=0 maxmemory=1mb"}, embedded.Families()...)
	loop := s.NewLoop(0, func() {})
	defer loop.Close()
	session, err := loop.Open(&stalledOutlet{unsent: 100 << 20}, engine.ConnInfo{})
	if err != nil {
		t.Fatal(err)
	}
	defer session.Closed(nil)
	session.Feed([]byte("PING\r\n"))
	loop.Woken()
	neighbour := dial(t, s, "SELECT 1")
	neighbour.fill("k", 10)
	neighbour.expect("DBSIZE", "(integer) 10")
}

func TestDefinitionsOfIndexesKeepToTheQuota(t *testing.T) {
	_, operator, shop := serveTenant(t)
	var fields strings.Builder
	for i := range 200 {
		fmt.Fprintf(&fields, " field%d TAG", i)
	}
	if made := shop.untilOOM(100, "FT.CREATE ix# SCHEMA"+fields.String()); made < 4 || made > 20 {
		t.Errorf("%d indexes were made", made)
	}
	shop.expect("FT.ALTER ix0 SCHEMA ADD more TEXT", "OOM")
	for _, line := range []string{"SELECT 1", "FT.DROPINDEX ix0", "FT.DROPINDEX ix1"} {
		operator.expect(line, "OK")
	}
	testkit.Eventually(t, "a write to be taken", func() bool { return shop.ask("SET k v") == "OK" })
}

func TestSynonymsAndDictionariesKeepToTheQuota(t *testing.T) {
	var words strings.Builder
	for i := range 200 {
		fmt.Fprintf(&words, " %0250d", i)
	}
	for _, command := range []string{"FT.DICTADD d#", "FT.SYNUPDATE ix group#"} {
		_, operator, shop := serveTenant(t)
		shop.expect("FT.CREATE ix SCHEMA t TEXT", "OK")
		if made := shop.untilOOM(100, command+words.String()); made < 4 || made > 30 {
			t.Errorf("%s was taken %d times", command, made)
		}
		for _, line := range []string{"SELECT 1", "FLUSHDB"} {
			operator.expect(line, "OK")
		}
		testkit.Eventually(t, "a write to be taken", func() bool { return shop.ask("SET k v") == "OK" })
	}
}

func TestCursorsOfATenantShareItsAllowance(t *testing.T) {
	_, _, shop := serveTenant(t)
	shop.expect("FT.CREATE ix SCHEMA tag TAG", "OK")
	for i := range 5 {
		shop.expect(fmt.Sprint("HSET ", i, " page ", page), "1")
	}
	if made := shop.untilOOM(100, "FT.AGGREGATE ix * LOAD * WITHCURSOR COUNT 1"); made < 3 || made > 15 {
		t.Errorf("%d cursors were made", made)
	}
	shop.expect("FT.SEARCH ix * LIMIT 0 0", "5")
}

func TestADocumentsReplyKeepsToTheAllowance(t *testing.T) {
	_, _, shop := serveTenant(t)
	shop.expect("JSON.SET k $ ["+strings.Repeat("0,", 6000)+"0]", "OK")
	shop.expect("JSON.GET k INDENT "+kilobyte+kilobyte, "would be too large")
	shop.expect("JSON.GET k INDENT x", "x0")
}
