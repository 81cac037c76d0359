package console_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/console/internal/browse"
)

// ask fails the test unless the answer is 200.
func ask[Answer any](v *visitor, action string, request object) (answer Answer) {
	v.t.Helper()
	if said := v.post(action, request, &answer); !strings.HasPrefix(said, "200") {
		v.t.Fatalf("%s %.200v: %s", action, request, said)
	}
	return answer
}

// A listing is a whole scan, added up as the page does it.
type listing struct {
	browse.Slice
	slices  int
	entries map[string]browse.Entry
}

func (v *visitor) list(request object) listing {
	v.t.Helper()
	l := listing{entries: map[string]browse.Entry{}}
	for l.Cursor != "0" {
		request["cursor"] = l.Cursor
		s := ask[browse.Slice](v, "scan", request)
		if len(s.Entries) > browse.EntriesMax {
			v.t.Fatalf("a slice has %d entries", len(s.Entries))
		}
		l.Cursor, l.Measured, l.slices = s.Cursor, s.Measured, l.slices+1
		l.Keys, l.Bytes, l.Total, l.Scanned = l.Keys+s.Keys, l.Bytes+s.Bytes, l.Total+s.Total, l.Scanned+s.Scanned
		for _, e := range s.Entries {
			known := l.entries[string(e.ID)]
			e.Keys, e.Bytes = e.Keys+known.Keys, e.Bytes+known.Bytes
			l.entries[string(e.ID)] = *e
		}
	}
	return l
}

func (v *visitor) key(name, cursor string) browse.Key {
	v.t.Helper()
	return ask[browse.Key](v, "key", object{"key": []byte(name), "cursor": cursor})
}

// edit takes the action as in "hash change".
func (v *visitor) edit(key, action, name, value, seen string) string {
	v.t.Helper()
	kind, action, _ := strings.Cut(action, " ")
	return v.post("edit", object{"key": []byte(key), "type": kind, "action": action, "name": []byte(name), "value": []byte(value), "seen": seen}, nil)
}

// seen is the digest of the last cell in the first row of a key.
func (v *visitor) seen(key string) string {
	v.t.Helper()
	row := v.key(key, "").Rows[0]
	return row[len(row)-1].Digest
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %.300v, want %.300v", what, got, want)
	}
}

// loggedIn starts a server whose password is secret.
func loggedIn(t *testing.T, flags ...string) (server, *testkit.Conn, *visitor) {
	s := start(t, append(flags, "--auth-password", "secret", "--enable-debug-command", "yes")...)
	c, v := s.admin(t), s.visit(t)
	has(t, v.login("", "secret"), "200 ")
	return s, c, v
}

var colon = []byte(":")

func TestScan(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t, "--worker-threads", "5")
	testkit.Must(t, c, "DEBUG", "POPULATE", "300000")
	testkit.Load(t, c, 3000, func(i int) []string { return []string{"HSET", fmt.Sprintf("user:%04d:%d", i/3, i%3), "f", "v"} })
	odd, long := "a*[\xff\x00:\r\n", strings.Repeat("n", 100_000)
	testkit.Must(t, c, "MSET", odd, "v", "ab[\xff\x00:x", "v", "", "v", long, "v")
	testkit.Must(t, c, "EXPIRE", odd, "1000")

	all := v.list(object{"separator": colon})
	equal(t, "keys, visited and total", fmt.Sprint(all.Keys, all.Scanned, all.Total), "303004 303004 303004")
	equal(t, "it takes several slices", all.slices > 1, true)
	equal(t, "key:", all.entries["pkey:"].Keys, 300000)
	equal(t, "memory of user:", all.entries["puser:"].Bytes, 3000*testkit.Must(t, c, "MEMORY", "USAGE", "user:0001:1").Int)
	equal(t, "the empty name", all.entries["k"].Type, "string")
	equal(t, "a long name is cut", all.entries["k"+long[:8<<10]].Cut, true)

	// A prefix is no pattern.
	below := v.list(object{"separator": colon, "prefix": []byte("a*[\xff\x00:")})
	equal(t, "keys and TTL below an odd prefix", fmt.Sprint(below.Keys, below.entries["k\r\n"].TTLMillis > 900_000), "1 true")
	equal(t, "by type", v.list(object{"type": "hash"}).Keys, 3000)
	equal(t, "by pattern", v.list(object{"pattern": []byte("user:000?:1")}).Keys, 10)
	equal(t, "in another database", v.list(object{"database": 3}).Keys, 0)

	// More prefixes than a page has: those of each page have exact sums.
	for first, after := 0, ""; first < 400; first, after = first+browse.EntriesMax, fmt.Sprintf("p%04d:", first+browse.EntriesMax-1) {
		page := v.list(object{"separator": colon, "prefix": []byte("user:"), "after": []byte(after)})
		for i := range browse.EntriesMax {
			equal(t, fmt.Sprint("keys of prefix ", first+i), page.entries[fmt.Sprintf("p%04d:", first+i)].Keys, 3)
		}
		equal(t, "the last prefix of the page before", page.entries[after].Keys, 0)
	}

	has(t, v.post("scan", object{"cursor": "x"}, nil), "400 ")
	has(t, v.post("scan", object{"database": 99}, nil), "out of range")
	has(t, v.post("scan", object{"pattern": make([]byte, 5000)}, nil), "400 ", "pattern")
	has(t, v.post("scan", object{"cursor": "18446744073709551615"}, nil), `"cursor":"0"`)
}

func TestListingReadsNoValueFromDisk(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t, "--storage-backend", "lmdb")
	testkit.Must(t, c, "SET", "cold", strings.Repeat("x", 1<<20))
	testkit.Must(t, c, "DEBUG", "DEMOTE")
	equal(t, "its size is known", v.list(object{}).entries["kcold"].Bytes >= 1<<20, true)
	has(t, testkit.Must(t, c, "INFO", "storage").Text(), "storage_loads_total:0\r", "storage_values_on_disk:1\r")
	has(t, testkit.Must(t, c, "INFO", "stats").Text(), "keyspace_hits:0\r")
	equal(t, "it can be opened", v.key("cold", "").Length, 1<<20)
	has(t, v.post("page", object{"name": "persistence"}, nil), "values on disk")
}

func TestValuesInPages(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	testkit.Load(t, c, 4*1000, func(i int) []string {
		n := strconv.Itoa(i / 4)
		return [][]string{{"HSET", "hash", n, "v"}, {"RPUSH", "list", n}, {"SADD", "set", "m" + n}, {"ZADD", "zset", n, n}}[i%4]
	})
	testkit.Load(t, c, 1000, func(i int) []string { return []string{"XADD", "stream", fmt.Sprint(i+1, "-0"), "f", "v"} })
	for _, name := range []string{"hash", "list", "set", "zset", "stream"} {
		names, pages := map[string]bool{}, 0
		for k := v.key(name, ""); ; k = v.key(name, k.Next) {
			for _, row := range k.Rows {
				names[string(row[0].Data)] = true
			}
			if pages++; k.Next == "" {
				break
			}
		}
		equal(t, name, fmt.Sprint(len(names), pages > 4), "1000 true")
	}

	// Huge values arrive in part.
	const huge = 20 << 20
	testkit.Must(t, c, "SETRANGE", "string", strconv.Itoa(huge-1), "\xff")
	first, last := v.key("string", ""), v.key("string", strconv.Itoa(huge-2))
	equal(t, "the first page", fmt.Sprint(first.Length, len(first.Rows[0][0].Data), first.Next), fmt.Sprint(huge, browse.ValueBytesMax, "524288"))
	equal(t, "the last page", string(last.Rows[0][0].Data)+last.Next, "\x00\xff")
	has(t, v.edit("string", "string change", "", "short", first.Rows[0][0].Digest), "409 ") // a page is not the value
	testkit.Must(t, c, "EVAL", "local s = redis.call('GET', KEYS[1]) redis.call('HSET', KEYS[2], 'f', s) redis.call('LPUSH', KEYS[3], s)", "3", "string", "fat", "list")
	cell := v.key("fat", "").Rows[0][1]
	equal(t, "a huge field", fmt.Sprint(cell.Bytes, len(cell.Data), cell.Digest), fmt.Sprint(huge, " 0"))
	k := v.key("list", "")
	has(t, k.Problem, "longer than 16 MiB")
	equal(t, "behind a huge element", string(v.key("list", k.Next).Rows[0][1].Data), "0")
	equal(t, "no such key", v.key("nothing", "").Type, "none")
}

// edits changes keys of each type through the console, while c is another client.
func edits(t *testing.T, c *testkit.Conn, v *visitor) {
	const binary = "\xff\x00\r\n<b>"
	for _, e := range []struct {
		kind, name      string
		create, meddle  []string // the commands, without the key
		read            []string
		value, expected string
	}{
		{"string", "", []string{"SET", "old"}, []string{"APPEND", "x"}, []string{"GET"}, binary, binary},
		{"hash", "f", []string{"HSET", "f", "old"}, []string{"HSET", "f", "x"}, []string{"HGET", "f"}, binary, binary},
		{"list", "0", []string{"RPUSH", "old"}, []string{"LPUSH", "x"}, []string{"LINDEX", "0"}, binary, binary},
		{"zset", "m", []string{"ZADD", "1", "m"}, []string{"ZINCRBY", "1", "m"}, []string{"ZSCORE", "m"}, "2.5", "2.5"},
	} {
		key := e.kind + binary
		do := func(command []string) string {
			return testkit.Must(t, c, slices.Insert(slices.Clone(command), 1, key)...).Text()
		}
		do(e.create)
		has(t, v.post("edit", object{"key": []byte(key), "action": "expire", "seconds": 1000}, nil), "200 ")
		stale := v.seen(key)
		do(e.meddle)
		theirs := do(e.read)
		has(t, v.edit(key, e.kind+" change", e.name, e.value, stale), "409 ", "another client")
		equal(t, e.kind+" after a conflict", do(e.read), theirs)
		has(t, v.edit(key, e.kind+" change", e.name, e.value, v.seen(key)), "200 ")
		equal(t, e.kind+" after an edit", do(e.read), e.expected)
		equal(t, e.kind+" keeps its TTL", *v.key(key, "").TTLMillis > 800_000, true)
		has(t, v.edit(key, e.kind+" create", e.name, e.value, ""), "409 ", "exists")

		seen := v.seen(key)
		has(t, v.edit(key, " delete", "", "", ""), "200 ")
		has(t, v.edit(key, e.kind+" change", e.name, e.value, seen), "409 ")
		testkit.Expect(t, c, "(integer) 0", "EXISTS", key)
	}

	has(t, v.edit("set", "set create", "", "a", ""), "200 ")
	testkit.Must(t, c, "EXPIRE", "set", "1000")
	has(t, v.edit("set", "set change", "a", "b", ""), "200 ")
	equal(t, "the only member is renamed", string(v.key("set", "").Rows[0][0].Data)+fmt.Sprint(*v.key("set", "").TTLMillis > 0), "btrue")
	has(t, v.post("edit", object{"key": []byte("set"), "action": "expire"}, nil), "200 ")
	testkit.Expect(t, c, "(integer) -1", "TTL", "set")

	testkit.Must(t, c, "RPUSH", "list", "same", "other", "same")
	has(t, v.edit("list", "list remove", "2", "", v.seen("list")), "200 ")
	equal(t, "the element at the index is removed", testkit.Ask(t, c, "LRANGE", "list", "0", "-1"), "1) \"same\"\n2) \"other\"")

	testkit.Must(t, c, "HSETEX", "hash", "EX", "1000", "FIELDS", "1", "f", "v")
	has(t, v.edit("hash", "hash change", "f", "w", v.seen("hash")), "200 ")
	equal(t, "a field keeps its TTL", testkit.Must(t, c, "HTTL", "hash", "FIELDS", "1", "f").Elems[0].Int > 0, true)
	has(t, v.edit("hash", "hash add", "f", "x", ""), "409 ")
	has(t, v.edit("stream", "stream create", "f", "v", ""), "200 ")
	has(t, v.edit("stream", "stream remove", string(v.key("stream", "").Rows[0][0].Data), "", ""), "200 ")
	testkit.Expect(t, c, "(integer) 0", "XLEN", "stream")
	has(t, v.edit("scores", "zset create", "m", "many", ""), "not a valid float")
	has(t, v.edit("hash", "hash rename", "", "", ""), "400 ")
	has(t, v.edit("big", "string create", "", strings.Repeat("x", browse.ValueBytesMax), ""), "200 ")
	has(t, v.edit("big", "string change", "", strings.Repeat("x", browse.ValueBytesMax+1), v.seen("big")), "400 ")
	has(t, v.edit("big", "string change", "", strings.Repeat("x", 2<<20), ""), "413 ")
}

func TestEdits(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	edits(t, c, v)
}

func TestBrowsingAtSite(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t, "--site-id", "1", "--site-port", strconv.Itoa(testkit.FreePort(t)), "--site-peers", fmt.Sprint("2=127.0.0.1:", testkit.FreePort(t)))
	edits(t, c, v)
	merge := v.key("hash", "").Merge
	has(t, merge.Type+strings.Join(merge.Metadata, "\n"), "ormap", `field "f" written by 1.`)
}

func TestBrowsingNeedsTheUsersPermissions(t *testing.T) {
	t.Parallel()
	s, c, _ := loggedIn(t)
	testkit.Must(t, c, "MSET", "hers:1", "v", "shared:1", "v", "his:1", "private")
	testkit.Must(t, c, "ACL", "SETUSER", "ada", "on", ">pw", "+@read", "+@write", "-@dangerous", "~hers:*", "%R~shared:*")
	v := s.visit(t)
	has(t, v.login("ada", "pw"), "200 ")
	l := v.list(object{})
	equal(t, "she has SCAN of her keys, and no sizes", fmt.Sprint(l.Keys, l.Bytes, l.Measured), "2 0 false")
	has(t, v.edit("hers:1", "string change", "", "w", v.seen("hers:1")), "200 ")
	testkit.Expect(t, c, "(empty array)", "ACL", "LOG") // nothing has been tried that she may not do
	has(t, v.edit("shared:1", "string change", "", "w", v.seen("shared:1")), "403 ", "NOPERM")
	has(t, v.edit("shared:1", " delete", "", "", ""), "403 ")
	has(t, v.post("key", object{"key": []byte("his:1")}, nil), "403 ")
	for action, request := range map[string]object{"history": nil, "doctor": nil, "cluster": nil, "snapshot": nil, "page": {"name": "settings"},
		"tail": {"kind": "pattern", "channel": []byte("*")}, "publish": {}} {
		has(t, v.post(action, request, nil), "403 ", "NOPERM")
		has(t, s.visit(t).post(action, request, nil), "401 ")
	}
	for _, page := range []string{"persistence", "users", "channels"} {
		has(t, v.post("page", object{"name": page}, nil), `"problem":"NOPERM`, `"rows":null`)
	}
}

// The node reaches the other nodes' keys although it forwards nothing for its clients.
func TestBrowsingInCluster(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"a group for each shard": nil, "one group": {"--cluster-allow-cross-slot"}} {
		t.Run(name, func(t *testing.T) {
			cluster := testkit.StartCluster(t, 3, append(flags, "--auth-password", "secret", "--cluster-election-timeout", "2s")...)
			c := cluster.Dial(t, 0)
			testkit.Load(t, c, 500, func(i int) []string { return []string{"SET", fmt.Sprint("k:", i), "v"} })
			testkit.Must(t, c, "ACL", "SETUSER", "ada", "on", ">pw", "+@read", "~k:1*")
			s := server{url: fmt.Sprintf("http://%s:%d", cluster.Host(1), testkit.NodePort+1)}
			v, ada := s.visit(t), s.visit(t)
			has(t, v.login("", "secret"), "200 ")
			awaitAnswer(v, "cluster", nil, `"title":"Cluster keys","text":"500"`, "on 3 of 3 nodes", "all up", fmt.Sprintf(`"link":"http://%s:`, cluster.Host(2)))
			has(t, v.post("page", object{"name": "persistence"}, nil), "Raft log")
			has(t, v.post("doctor", nil, nil), `{"check":"server","level":"ok"`, `"node":"c"`)
			edits(t, c, v)

			testkit.Must(t, c, "CONFIG", "SET", "cluster-proxy", "no")
			testkit.Eventually(t, "ada's login", func() bool { return strings.Contains(v.run("ACL USERS"), "ada") })
			has(t, ada.login("ada", "pw"), "200 ")
			for who, keys := range map[*visitor]int64{v: 500, ada: 111} {
				equal(t, "the user's keys of the whole cluster", who.list(object{"prefix": []byte("k:")}).Keys, keys)
				for i := range 10 {
					key := fmt.Sprint("k:1", i)
					k := who.key(key, "")
					equal(t, key, fmt.Sprint(*k.Slot, string(k.Rows[0][0].Data)), fmt.Sprint(testkit.Must(t, c, "CLUSTER", "KEYSLOT", key).Int, "v"))
					has(t, ada.post("key", object{"key": []byte(fmt.Sprint("k:2", i))}, nil), "403 ")
				}
			}
		})
	}
}
