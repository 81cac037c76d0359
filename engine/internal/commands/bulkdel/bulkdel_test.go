package bulkdel_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

func serve(t *testing.T, shards int) (*familykit.Server, testkit.Client) {
	s := familykit.Serve(t, map[string]string{"worker_threads": strconv.Itoa(shards)}, embedded.Families()...)
	return s, s.Dial(t)
}

func do(t *testing.T, c testkit.Doer, line string) resp.Value {
	t.Helper()
	return testkit.Must(t, c, strings.Fields(line)...)
}

// says checks that a reply, as redis-cli shows it, contains a text.
func says(t *testing.T, c testkit.Doer, line, want string) {
	t.Helper()
	if got := testkit.Ask(t, c, strings.Fields(line)...); !strings.Contains(got, want) {
		t.Errorf("%.100s: %s, want %s", line, got, want)
	}
}

// hears is says for the next reply or message.
func hears(t *testing.T, c testkit.Client, want string) {
	t.Helper()
	if got, err := c.Receive(testkit.Patience); err != nil || !strings.Contains(got.String(), want) {
		t.Fatalf("%s, %v, want %s", got, err, want)
	}
}

func send(t *testing.T, c testkit.Client, line string) {
	t.Helper()
	if err := c.Send(strings.Fields(line)...); err != nil {
		t.Fatal(err)
	}
}

// fill writes the keys prefix0, prefix1 and so on.
func fill(t *testing.T, c testkit.Client, prefix string, keys int) {
	t.Helper()
	const pipeline = 200
	for from := 0; from < keys; from += pipeline {
		n := min(pipeline, keys-from)
		for i := range n {
			send(t, c, fmt.Sprintf("SET %s%d v", prefix, from+i))
		}
		for range n {
			hears(t, c, "OK")
		}
	}
}

type report map[string]resp.Value

func reportOf(v resp.Value) report {
	r := report{}
	for pair := range slices.Chunk(v.Elems, 2) {
		pair[1].Str = slices.Clone(pair[1].Str) // which is borrowed until the next reply
		r[pair[0].Text()] = pair[1]
	}
	return r
}

// has compares fields, which are written name=value.
func (r report) has(t *testing.T, fields string) report {
	t.Helper()
	for field := range strings.FieldsSeq(fields) {
		if name, want, _ := strings.Cut(field, "="); r[name].Text() != want {
			t.Errorf("%s is %s, want %s (%s)", name, r[name], want, r["reason"])
		}
	}
	return r
}

func await(t *testing.T, c testkit.Doer, id string, holds func(report) bool) (r report) {
	t.Helper()
	testkit.Eventually(t, testkit.Last(func() string { return fmt.Sprint("the job to get on from ", r) }), func() bool {
		r = reportOf(do(t, c, "BULKDEL STATUS "+id))
		return holds(r)
	})
	return r
}

func ended(r report) bool   { return r["state"].Text() != "running" && !waiting(r) }
func waiting(r report) bool { return r["state"].Text() == "waiting" }
func begun(r report) bool   { return r["deleted"].Int > 0 }

// startSlow starts a job over 20,000 keys that would take minutes, and waits until the job has deleted some.
func startSlow(t *testing.T, c testkit.Client) (id string) {
	t.Helper()
	fill(t, c, "old:", 20000)
	id = do(t, c, "BULKDEL MATCH old:* RATE 100 ASYNC").Text()
	await(t, c, id, begun)
	return id
}

// accountsFor checks that a job of startSlow has counted exactly the keys that are gone.
func accountsFor(t *testing.T, c testkit.Doer, r report) {
	t.Helper()
	if left := do(t, c, "DBSIZE").Int; left == 0 || left+r["deleted"].Int != 20000 {
		t.Errorf("%d keys are left, and %s reported as deleted", left, r["deleted"])
	}
}

func TestDeletesOnlyWhatMatches(t *testing.T) {
	for _, shards := range []int{1, 3, 64} {
		_, c := serve(t, shards)
		fill(t, c, "old:", 7)
		do(t, c, "SELECT 5")
		fill(t, c, "old:", 3000)
		fill(t, c, "new:", 1000)
		do(t, c, "HSET old:hash f v")
		testkit.Must(t, c, "SET", "old:\r\n\x00 *", "v")

		dry := reportOf(do(t, c, "BULKDEL DRYRUN old:*")).has(t, "state=done matched=3002 deleted=0 dry-run=1 db=5")
		if sample := dry["sample"].Elems; len(sample) != 10 || !strings.HasPrefix(sample[9].Text(), "old:") {
			t.Errorf("sample: %s", dry["sample"])
		}
		says(t, c, "DBSIZE", "4002")
		reportOf(do(t, c, "bulkdel match old:* type HASH")).has(t, "deleted=1 type=hash")
		says(t, c, "EXISTS old:hash", "0")
		reportOf(do(t, c, "BULKDEL MATCH old:*")).has(t, "state=done percent=100 deleted=3001 denied=0 dry-run=0")
		reportOf(do(t, c, "BULKDEL MATCH old:*")).has(t, "state=done deleted=0")
		testkit.Expect(t, c, "(integer) 1000", "DBSIZE")
		do(t, c, "SELECT 0")
		testkit.Expect(t, c, "(integer) 7", "DBSIZE")
		says(t, c, "INFO commandstats", "cmdstat_bulkdel|match:calls=3,")
	}
}

func TestRefusals(t *testing.T) {
	_, c := serve(t, 2)
	do(t, c, "SET k v")
	says(t, c, "BULKDEL MATCH", "wrong number of arguments")
	says(t, c, "BULKDEL MATCH * DRYRUN", "syntax error")
	says(t, c, "BULKDEL MATCH k j", "syntax error")
	says(t, c, "BULKDEL MATCH * RATE", "syntax error")
	says(t, c, "BULKDEL MATCH * TYPE hash TYPE string", "syntax error")
	says(t, c, "BULKDEL MATCH * RATE 0", "RATE must be")
	says(t, c, "BULKDEL MATCH * TYPE none", "TYPE must be")
	says(t, c, "BULKDEL MATCH "+strings.Repeat("*", 4097), "longer than 4096 bytes")
	says(t, c, "BULKDEL STATUS 1", "no such job")
	says(t, c, "BULKDEL STOP 1", "no such job")
	says(t, c, "EVAL return(redis.call('bulkdel','match','*')) 0", "not allowed from script")
	do(t, c, "MULTI")
	says(t, c, "BULKDEL MATCH *", "not allowed inside a transaction")
	says(t, c, "EXEC", "EXECABORT")
	says(t, c, "BULKDEL LIST", "empty")
	testkit.Expect(t, c, "(integer) 1", "DBSIZE")
}

func TestOthersSeeOrdinaryDeletions(t *testing.T) {
	s, c := serve(t, 3)
	do(t, c, "SET old:1 v")
	do(t, c, "CONFIG SET notify-keyspace-events Eg")
	watcher, tracker, subscriber := s.Dial(t), s.Dial(t), s.Dial(t)
	do(t, watcher, "WATCH old:1")
	do(t, tracker, "HELLO 3")
	do(t, tracker, "CLIENT TRACKING ON")
	do(t, tracker, "GET old:1")
	do(t, subscriber, "SUBSCRIBE __keyevent@0__:del")

	do(t, c, "BULKDEL MATCH old:*")
	hears(t, subscriber, "old:1")
	hears(t, tracker, "invalidate")
	do(t, watcher, "MULTI")
	says(t, watcher, "EXEC", "nil")
}

func login(t *testing.T, s *familykit.Server, name, rules string) testkit.Client {
	t.Helper()
	c := s.Dial(t)
	do(t, c, "ACL SETUSER "+name+" on nopass "+rules)
	do(t, c, "AUTH "+name+" any")
	return c
}

func TestRights(t *testing.T) {
	s, c := serve(t, 1)
	for _, prefix := range []string{"a:", "b:", "readonly:", "other:"} {
		fill(t, c, prefix, 300)
	}
	says(t, login(t, s, "safe", "~* +@all -@dangerous"), "BULKDEL MATCH *", "(error) NOPERM")
	says(t, login(t, s, "half", "~* +bulkdel +scan"), "BULKDEL MATCH *", "(error) NOPERM User half has no permissions to run the 'unlink'")

	// No single selector allows the keys of both prefixes, so no single UNLINK could name them.
	tenant := login(t, s, "tenant", "~a:* %R~readonly:* +bulkdel +scan +unlink (~b:* +unlink)")
	reportOf(do(t, tenant, "BULKDEL DRYRUN *")).has(t, "matched=600 denied=300")
	own := reportOf(do(t, tenant, "BULKDEL MATCH *")).has(t, "deleted=600 denied=300 user=tenant")
	foreign := reportOf(do(t, c, "BULKDEL DRYRUN [ro]*")).has(t, "matched=600")
	testkit.Expect(t, c, "(integer) 600", "DBSIZE")

	says(t, tenant, "BULKDEL STATUS "+foreign["id"].Text(), "no such job")
	says(t, tenant, "BULKDEL STOP "+foreign["id"].Text(), "no such job")
	says(t, c, "BULKDEL STATUS "+own["id"].Text(), "tenant")
	if some, all := do(t, tenant, "BULKDEL LIST").Elems, do(t, c, "BULKDEL LIST").Elems; len(some) != 2 || len(all) != 3 {
		t.Errorf("the tenant sees %d jobs, and the operator %d", len(some), len(all))
	}
	do(t, c, "ACL SETUSER tenant resetkeys clearselectors")
	if shown := do(t, tenant, "BULKDEL LIST").String(); strings.Contains(shown, `"a:`) || strings.Contains(shown, `"b:`) {
		t.Errorf("without its keys, the tenant is shown %s", shown)
	}
}

// The index shrinks under the job, so that SCAN returns some of the remaining keys twice.
func TestDeniedKeysCountOnce(t *testing.T) {
	s, c := serve(t, 1)
	fill(t, c, "own:", 20000)
	fill(t, c, "other:", 1000)
	reportOf(do(t, login(t, s, "tenant", "~own:* %R~other:* +@all"), "BULKDEL MATCH *")).has(t, "deleted=20000 denied=1000")
}

func TestRightsChangeMeanwhile(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]string{
		"ACL SETUSER tenant -unlink":        "'unlink'",
		"ACL SETUSER tenant -bulkdel":       "'bulkdel|match'",
		"ACL SETUSER tenant off":            "disabled or deleted",
		"ACL DELUSER tenant":                "disabled or deleted",
		"ACL SETUSER tenant resetkeys %R~*": "",
	} {
		s, c := serve(t, 2)
		id := startSlow(t, login(t, s, "tenant", "~* +@all"))
		do(t, c, change)
		r := await(t, c, id, ended)
		accountsFor(t, c, r)
		if want == "" {
			r.has(t, fmt.Sprintf("state=done denied=%d", 20000-r["deleted"].Int))
		} else if r.has(t, "state=failed"); !strings.Contains(r["reason"].Text(), want) {
			t.Errorf("%s: %s", change, r["reason"])
		}
	}
}

func TestProgressAndStop(t *testing.T) {
	t.Parallel()
	_, c := serve(t, 2)
	id := startSlow(t, c)
	await(t, c, id, func(r report) bool { return r["percent"].Int > 0 }).has(t, "state=running")
	r := reportOf(do(t, c, "BULKDEL STOP "+id)).has(t, "state=stopped")
	accountsFor(t, c, r)
	if off := r["percent"].Int - r["deleted"].Int/200; off < -5 || off > 5 {
		t.Errorf("%s percent after %s of 20,000 keys", r["percent"], r["deleted"])
	}
	reportOf(do(t, c, "BULKDEL STOP "+id)).has(t, "state=stopped deleted="+r["deleted"].Text())
	if clients := do(t, c, "CLIENT LIST").Text(); strings.Contains(clients, "name=bulkdel:") {
		t.Errorf("the job's client is left: %s", clients)
	}
}

func TestWaitingClient(t *testing.T) {
	t.Parallel()
	s, c := serve(t, 2)
	fill(t, c, "old:", 20000)
	jobs := 0
	start := func() (waiter testkit.Client, clientID, jobID string) {
		waiter = s.Dial(t)
		clientID = do(t, waiter, "CLIENT ID").Text()
		send(t, waiter, "BULKDEL MATCH old:* RATE 100")
		jobs++
		testkit.Eventually(t, "the job", func() bool { return len(do(t, c, "BULKDEL LIST").Elems) == jobs })
		return waiter, clientID, reportOf(do(t, c, "BULKDEL LIST").Elems[0])["id"].Text()
	}

	waiter, _, id := start()
	do(t, c, "BULKDEL STOP "+id)
	hears(t, waiter, "(error) ERR job "+id+" stopped after deleting")
	says(t, waiter, "PING", "PONG")

	waiter, _, id = start()
	waiter.Close()
	await(t, c, id, ended).has(t, "state=stopped")

	waiter, clientID, id := start()
	do(t, c, "CLIENT UNBLOCK "+clientID)
	hears(t, waiter, "(error) UNBLOCKED")
	await(t, c, id, ended).has(t, "state=stopped")

	// An ASYNC job outlives its client, and has a client of its own.
	waiter = s.Dial(t)
	id = do(t, waiter, "BULKDEL MATCH old:* RATE 100 ASYNC").Text()
	waiter.Close()
	await(t, c, id, func(r report) bool { return r["deleted"].Int > 40 }).has(t, "state=running")
	for line := range strings.Lines(do(t, c, "CLIENT LIST").Text()) {
		if strings.Contains(line, "name=bulkdel:"+id) {
			do(t, c, "CLIENT KILL ID "+strings.TrimPrefix(strings.Fields(line)[0], "id="))
		}
	}
	await(t, c, id, ended).has(t, "state=stopped")
}

func TestPause(t *testing.T) {
	t.Parallel()
	_, c := serve(t, 2)
	id := startSlow(t, c)
	var paused report
	for paused == nil { // a pause that begins between SCAN and UNLINK holds the job in UNLINK, as running
		do(t, c, "CLIENT UNPAUSE")
		do(t, c, "CLIENT PAUSE 1000000 WRITE")
		testkit.Eventually(t, "the job to meet the pause", func() bool {
			if r := reportOf(do(t, c, "BULKDEL STATUS "+id)); waiting(r) {
				paused = r
			}
			return paused != nil || strings.Contains(do(t, c, "INFO clients").Text(), "blocked_clients:1")
		})
	}
	reportOf(do(t, c, "BULKDEL DRYRUN old:*")).has(t, fmt.Sprintf("matched=%d", 20000-paused["deleted"].Int))
	do(t, c, "CLIENT UNPAUSE")
	await(t, c, id, func(r report) bool { return r["deleted"].Int > paused["deleted"].Int })

	do(t, c, "CLIENT PAUSE 1000000 WRITE")
	r := reportOf(do(t, c, "BULKDEL STOP "+id)).has(t, "state=stopped")
	do(t, c, "CLIENT UNPAUSE")
	accountsFor(t, c, r)
}

// The engine is closed under the jobs that are left running.
func TestLimits(t *testing.T) {
	s, c := serve(t, 1)
	fill(t, c, "old:", 2000)
	const slow = "BULKDEL DRYRUN * RATE 1 ASYNC"
	oldest := do(t, c, slow).Text()
	first := reportOf(do(t, c, "BULKDEL MATCH none"))["id"].Text()
	for range 130 {
		do(t, c, "BULKDEL MATCH none")
	}
	says(t, c, "BULKDEL STATUS "+first, "no such job")
	says(t, c, "BULKDEL STATUS "+oldest, "running")
	if n := len(do(t, c, "BULKDEL LIST").Elems); n != 128 {
		t.Errorf("%d jobs are remembered", n)
	}
	do(t, c, "BULKDEL STOP "+oldest)

	for i := range 8 {
		user := login(t, s, "user"+strconv.Itoa(i), "~* +@all")
		for range 4 {
			oldest = do(t, user, slow).Text()
		}
		says(t, user, slow, "this user runs 4")
	}
	says(t, c, slow, "this server runs 32")
	do(t, c, "BULKDEL STOP "+oldest)
	do(t, c, slow)
}
