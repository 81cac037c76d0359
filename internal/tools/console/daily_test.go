package console_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/console/internal/browse"
	"hyperkv/internal/tools/console/internal/decoding"
)

// editKey sends an action for a key as it was read.
func (v *visitor) editKey(name string, seen browse.Key, action string, more object) string {
	v.t.Helper()
	request := object{"key": []byte(name), "type": seen.Type, "version": seen.Version, "action": action}
	maps.Copy(request, more)
	return v.post("edit", request, nil)
}

// namedTargets changes keys and elements behind the console's back. It runs on a single server, at a site and in a cluster.
func namedTargets(t *testing.T, c *testkit.Conn, v *visitor) {
	const key, renamed = "{t}\xff", "{t}new"
	for _, commands := range [][2]string{ // each change keeps the length
		{"SET old", "SET new"}, {"HSET a 1 b 2", "HSET a 2 b 1"}, {"RPUSH a b", "LSET 1 c"}, {"ZADD 1 a", "ZADD 2 a"}, {"XADD * f v", "XADD MAXLEN 1 * f v"},
		{"SADD a b", "SADD c; SREM a"},
	} {
		do := func(commands string) {
			for command := range strings.SplitSeq(commands, ";") {
				testkit.Must(t, c, slices.Insert(strings.Fields(command), 1, key)...)
			}
		}
		do(commands[0])
		stale := v.key(key, "")
		do(commands[1])
		for _, action := range []string{"delete", "rename", "expire"} {
			has(t, v.editKey(key, stale, action, object{"name": []byte(renamed), "seconds": 5}), "409 ", `"changed":true`)
		}
		testkit.Expect(t, c, "(integer) -1", "TTL", key)

		// Another TTL stops only a change of the TTL.
		seen := v.key(key, "")
		do("EXPIRE 1000")
		has(t, v.editKey(key, seen, "expire", nil), "409 ")
		testkit.Must(t, c, "SET", renamed, "taken")
		has(t, v.editKey(key, seen, "rename", object{"name": []byte(renamed)}), "409 ", "exists")
		testkit.Must(t, c, "DEL", renamed)
		has(t, v.editKey(key, seen, "rename", object{"name": []byte(renamed)}), "200 ")
		equal(t, "the TTL after renaming", testkit.Must(t, c, "TTL", renamed).Int > 800, true)
		has(t, v.editKey(key, seen, "delete", nil), "409 ", "deleted or replaced")
		has(t, v.editKey(renamed, seen, "delete", nil), "200 ")
		testkit.Expect(t, c, "(integer) 0", "EXISTS", renamed)
	}

	// The TTLs of fields and members.
	testkit.Must(t, c, "HSET", "fields", "a", "1")
	testkit.Must(t, c, "SADD", "members", "a")
	for name, kind := range map[string]string{"fields": "hash", "members": "set"} {
		expire := func(row []browse.Cell, seconds int) string {
			return v.post("edit", object{"key": []byte(name), "type": kind, "action": "expire-element", "name": row[0].Data, "seen": row[len(row)-1].Digest,
				"expiresAtMillis": row[0].ExpiresAtMillis, "seconds": seconds}, nil)
		}
		stale := v.key(name, "").Rows[0]
		has(t, expire(stale, 1000), "200 ")
		has(t, expire(stale, 0), "409 ")
		row := v.key(name, "").Rows[0]
		equal(t, kind+": the TTL", row[0].TTLMillis > 800_000, true)
		has(t, v.edit(name, kind+" change", "a", "b", row[len(row)-1].Digest), "200 ")
		edited := v.key(name, "").Rows[0]
		equal(t, kind+": the value and the expiry time after an edit", fmt.Sprint(string(edited[len(row)-1].Data), edited[0].ExpiresAtMillis), fmt.Sprint("b", row[0].ExpiresAtMillis))
		has(t, expire(edited, 0), "200 ")
		equal(t, kind+": without a TTL", v.key(name, "").Rows[0][0].ExpiresAtMillis, -1)
		has(t, v.editKey(name, v.key(name, ""), "remove", object{"name": []byte("gone")}), "409 ")
	}
	testkit.Must(t, c, "XADD", "entries", "*", "f", "v")
	has(t, v.editKey("entries", v.key("entries", ""), "remove", object{"name": []byte("4-0")}), "409 ")

	// The key has the element that was seen, but is another key.
	for _, commands := range [][2]string{{"HSET k a 1 b 1", "HSET k a 1 b 2"}, {"RPUSH k a b", "RPUSH k a c"}, {"SADD k a b", "SADD k a c"},
		{"ZADD k 1 a 2 b", "ZADD k 1 a 2 c"}, {"XADD k 1 f seen", "XADD k 1 f other"}} {
		testkit.Must(t, c, strings.Fields(commands[0])...)
		seen := v.key("k", "")
		testkit.Must(t, c, "DEL", "k")
		testkit.Must(t, c, strings.Fields(commands[1])...)
		row := seen.Rows[0]
		removal := object{"name": row[0].Data, "seen": row[len(row)-1].Digest, "seenRow": row[0].RowDigest}
		has(t, v.editKey("k", seen, "add", object{"name": []byte("new"), "value": []byte("1")}), "409 ", `"changed":true`)
		has(t, v.editKey("k", seen, "remove", removal), "409 ")
		removal["version"] = nil
		has(t, v.editKey("k", seen, "remove", removal), map[bool]string{true: "409 ", false: "200 "}[seen.Type == "stream"])
		testkit.Must(t, c, "DEL", "k")
	}

	// A new consumer group changes a stream, and reading in that group does not.
	seen := v.key("entries", "")
	testkit.Must(t, c, "XGROUP", "CREATE", "entries", "group", "0")
	has(t, v.editKey("entries", seen, "delete", nil), "409 ", `"changed":true`)
	seen = v.key("entries", "")
	testkit.Must(t, c, "XREADGROUP", "GROUP", "group", "consumer", "STREAMS", "entries", ">")
	has(t, v.editKey("entries", seen, "delete", nil), "200 ")
}

// finish waits for the end of a job.
func (v *visitor) finish(request object) browse.Job {
	v.t.Helper()
	job := ask[browse.Job](v, "bulk", request)
	testkit.Eventually(v.t, "the end of the job", func() bool {
		job = ask[browse.Job](v, "bulk", object{"action": "status", "id": job.ID})
		return job.State == "done"
	})
	return job
}

func deletionByPattern(t *testing.T, c *testkit.Conn, v *visitor) {
	testkit.Load(t, c, 300, func(i int) []string { return []string{"SET", fmt.Sprint("old:\xff", i), "v"} })
	testkit.Must(t, c, "SADD", "old:set", "m")
	count := v.finish(object{"action": "count", "pattern": []byte("old:*"), "type": "string"})
	equal(t, "the count and its sample", fmt.Sprint(count.Matched, len(count.Sample)), "300 10")
	again := v.finish(object{"action": "count", "pattern": []byte("old:*"), "type": "string"})
	equal(t, "the sample of a second count, which the page compares", fmt.Sprint(again.Sample), fmt.Sprint(count.Sample))
	has(t, v.post("bulk", object{"action": "delete", "id": count.ID, "database": 1}, nil), "409 ")
	has(t, v.post("bulk", object{"action": "delete", "id": "unknown-1", "pattern": []byte("*")}, nil), "409 ", "Count them again")
	has(t, v.post("bulk", object{"action": "count"}, nil), "400 ")
	equal(t, "keys before the deletion", v.list(object{"prefix": []byte("old:")}).Keys, 301)
	equal(t, "deleted keys", v.finish(object{"action": "delete", "id": count.ID, "pattern": []byte("*")}).Matched, 300)
	equal(t, "keys after the deletion", v.list(object{"prefix": []byte("old:")}).Keys, 1)
}

func transfers(t *testing.T, c *testkit.Conn, v *visitor) {
	value := `["` + strings.Repeat("0123456789", 500_000) + `"]`
	testkit.Must(t, c, "SET", "file", "old", "EX", "1000")
	upload := object{"key": []byte("file"), "type": "string", "action": "replace", "version": v.key("file", "").Version, "value": []byte(value)}
	has(t, v.post("upload", upload, nil), "200 ")
	has(t, v.post("upload", upload, nil), "409 ")
	k := v.key("file", "")
	equal(t, "an upload keeps the TTL", *k.TTLMillis > 800_000, true)
	source := object{"key": []byte("file"), "type": "string", "bytes": k.Length, "version": k.Version}
	equal(t, "decoded bytes", ask[decoding.Page](v, "decode", object{"source": source, "format": "JSON"}).Bytes, len(value)+4)
	first := ask[[]byte](v, "download", source)
	source["offset"] = len(first)
	equal(t, "the two pieces", len(first) < len(value) && string(first)+string(ask[[]byte](v, "download", source)) == value, true)
	testkit.Must(t, c, "SETRANGE", "file", "1000000", "x")
	has(t, v.post("download", source, nil), "another client has changed")
}

func TestDailyWork(t *testing.T) {
	t.Parallel()
	work := func(t *testing.T, c *testkit.Conn, v *visitor) {
		namedTargets(t, c, v)
		deletionByPattern(t, c, v)
		transfers(t, c, v)
	}
	t.Run("single server", func(t *testing.T) {
		_, c, v := loggedIn(t)
		work(t, c, v)
		upload := func(size int) string {
			return v.post("upload", object{"key": []byte("hash"), "type": "hash", "action": "create", "name": []byte("f"), "value": make([]byte, size)}, nil)
		}
		has(t, upload(browse.TransferBytesMax+1), "400 ", "16 MiB")
		has(t, upload(browse.TransferBytesMax), "200 ")
		field := ask[[]byte](v, "download", object{"key": []byte("hash"), "type": "hash", "name": []byte("f"), "bytes": browse.TransferBytesMax})
		equal(t, "the largest field", len(field), browse.TransferBytesMax)
	})
	t.Run("site", func(t *testing.T) {
		_, c, v := loggedIn(t, "--site-id", "1", "--site-port", strconv.Itoa(testkit.FreePort(t)), "--site-peers", fmt.Sprint("2=127.0.0.1:", testkit.FreePort(t)))
		work(t, c, v)
	})
	t.Run("cluster", func(t *testing.T) {
		cluster := testkit.StartCluster(t, 3, "--auth-password", "secret", "--cluster-election-timeout", "2s")
		c, v := cluster.Dial(t, 0), server{url: fmt.Sprintf("http://%s:%d", cluster.Host(1), testkit.NodePort+1)}.visit(t)
		has(t, v.login("", "secret"), "200 ")
		work(t, c, v)
		for i := range 20 { // in this shard and in others
			has(t, v.editKey("fields", v.key("fields", ""), "rename", object{"name": fmt.Append(nil, "other", i)}), "400 ", "{tag}")
		}

		// Deleting by pattern covers all shards although the node forwards nothing for its clients.
		testkit.Load(t, c, 100, func(i int) []string { return []string{"SET", fmt.Sprint("far:", i), "v"} })
		has(t, v.run("CONFIG SET cluster-proxy no"), "OK")
		count := v.finish(object{"action": "count", "pattern": []byte("far:*")})
		equal(t, "deleted keys without forwarding", v.finish(object{"action": "delete", "id": count.ID}).Matched, 100)
	})
}

func TestSearchInCollections(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	name := func(i int) string { return fmt.Sprintf("m%06d", i) }
	testkit.Load(t, c, 3*20_000, func(i int) []string {
		return [][]string{{"HSET", "hash", name(i / 3), "v"}, {"SADD", "set", name(i / 3)}, {"ZADD", "zset", strconv.Itoa(i / 3), name(i / 3)}}[i%3]
	})
	testkit.Load(t, c, 120, func(i int) []string {
		command := []string{"SADD", "huge"}
		for j := range 1000 {
			command = append(command, name(1000*i+j))
		}
		return command
	})
	// find returns the names of all pages, and the last page.
	find := func(key, pattern string, exact ...[]byte) (names []string, k browse.Key) {
		for first := true; first || k.Next != ""; first = false {
			k = ask[browse.Key](v, "key", object{"key": []byte(key), "pattern": []byte(pattern), "names": exact, "cursor": k.Next})
			equal(t, "the problem", k.Problem, "")
			for _, row := range k.Rows {
				names = append(names, string(row[0].Data))
			}
		}
		return names, k
	}
	for _, key := range []string{"hash", "set", "zset"} {
		second := v.key(key, v.key(key, "").Next)
		equal(t, key+": the second page", string(second.Rows[0][0].Data)+string(second.Rows[99][0].Data), name(100)+name(199))
		names, last := find(key, "*07", []byte(name(19_999)), []byte(name(107)), []byte("missing"))
		equal(t, key+": exact names first", fmt.Sprint(len(names), *last.Matches, names[:4]), "201 201 [m019999 m000107 m000007 m000207]")
		equal(t, key+": in order", slices.IsSorted(names[2:]), true)
	}
	names, last := find("huge", "*777")
	equal(t, "a set that is too large for sorting", fmt.Sprint(len(names), last.Unordered), "120 true")
	has(t, v.post("key", object{"key": []byte("set"), "pattern": make([]byte, 2000)}, nil), "400 ")
}

func TestConsumerGroups(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	fillStream(t, c)
	request := object{"key": []byte("jobs"), "group": []byte("mail\xff")}
	all := ask[browse.Groups](v, "groups", request)
	equal(t, "groups", fmt.Sprint(len(all.Groups), all.Groups[1].Pending, *all.Groups[1].Lag, *all.Groups[0].Lag), "2 130 70 200")
	equal(t, "consumers and the first page", fmt.Sprint(len(all.Consumers), len(all.Pending), " ", all.Next), "2 100 101-0")
	request["cursor"] = all.Next
	equal(t, "the second page", len(ask[browse.Groups](v, "groups", request).Pending), 30)
	request["consumer"] = []byte("worker-2")
	equal(t, "of one consumer", len(ask[browse.Groups](v, "groups", request).Pending), 10)
	testkit.Must(t, c, "XDEL", "jobs", "150-0")
	equal(t, "a lag that is unknown", ask[browse.Groups](v, "groups", request).Groups[1].Lag, nil)
}

// fillStream makes a stream of 200 entries, of which one group has 130 pending.
func fillStream(t *testing.T, c *testkit.Conn) {
	testkit.Load(t, c, 200, func(i int) []string {
		return []string{"XADD", "jobs", fmt.Sprint(i+1, "-0"), "task", fmt.Sprint("task ", i+1)}
	})
	testkit.Must(t, c, "XGROUP", "CREATE", "jobs", "audit", "0")
	testkit.Must(t, c, "XGROUP", "CREATE", "jobs", "mail\xff", "0")
	testkit.Must(t, c, "XREADGROUP", "GROUP", "mail\xff", markup, "COUNT", "120", "STREAMS", "jobs", ">")
	testkit.Must(t, c, "XREADGROUP", "GROUP", "mail\xff", "worker-2", "COUNT", "10", "STREAMS", "jobs", ">")
}

func TestDailyWorkNeedsTheUsersPermissions(t *testing.T) {
	t.Parallel()
	s, c, _ := loggedIn(t)
	testkit.Must(t, c, "MSET", "shared", "v", "his", "[]")
	testkit.Must(t, c, "ACL", "SETUSER", "ada", "on", ">pw", "+@read", "+@write", "-@dangerous", "~hers*", "%R~shared")
	v := s.visit(t)
	has(t, v.login("ada", "pw"), "200 ")
	his := object{"key": []byte("his"), "type": "string", "bytes": 2}
	for action, request := range map[string]object{"download": his, "decode": {"source": his, "format": "JSON"}, "groups": his,
		"upload": {"key": []byte("shared"), "type": "string", "action": "replace"}, "bulk": {"action": "count", "pattern": []byte("*")}} {
		has(t, v.post(action, request, nil), "403 ", "NOPERM")
		has(t, s.visit(t).post(action, request, nil), "401 ")
	}

	// Without WATCH the version is still compared.
	testkit.Must(t, c, "SET", "hers", "1")
	stale := v.key("hers", "")
	testkit.Must(t, c, "SET", "hers", "2")
	has(t, v.editKey("hers", stale, "delete", nil), "409 ")
	has(t, v.editKey("hers", v.key("hers", ""), "delete", nil), "200 ")
}

// "Go on anyway" sends no version. The key and the element must still be there.
func TestEditsWithoutAVersion(t *testing.T) {
	t.Parallel()
	s, c, v := loggedIn(t)
	testkit.Must(t, c, "HSET", "hash", "a", "1")
	testkit.Must(t, c, "SADD", "set", "a", "b")
	testkit.Must(t, c, "XADD", "stream", "*", "f", "v")
	for _, kind := range []string{"hash", "set", "stream"} {
		has(t, v.edit(kind, kind+" remove", "1-1", "", ""), "409 ")
		has(t, v.edit("gone", kind+" delete", "", "", ""), "409 ")
		has(t, v.edit(kind, "string delete", "", "", ""), "409 ")
	}

	// A member that is changed would lose its TTL if that could not be read.
	testkit.Must(t, c, "ACL", "SETUSER", "job", "on", ">secret", "~*", "+@all", "-spexpiretime")
	job := s.visit(t)
	has(t, job.login("job", "secret"), "200 ")
	has(t, job.edit("set", "set change", "a", "c", ""), "403 ", "spexpiretime")

	has(t, v.edit("set", "set remove", "b", "", ""), "200 ")
	has(t, v.edit("set", "set delete", "", "", ""), "200 ")
	testkit.Expect(t, c, "(integer) 0", "EXISTS", "set")
}
