package console_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/console/internal/browse"
)

// freeingMemory runs each action that needs no memory, after fill has left none. v uses database 0.
func freeingMemory(t *testing.T, c *testkit.Conn, v *visitor, fill func()) {
	creations := map[string]string{"string": "SET {t}string v", "hash": "HSET {t}hash a 1 b 2", "list": "RPUSH {t}list a b a b a", "set": "SADD {t}set a b",
		"zset": "ZADD {t}zset 1.5 a 2 b", "stream": "XADD {t}stream 1-1 f v"}
	for _, command := range creations {
		testkit.Must(t, c, strings.Fields(command)...)
	}
	fill()
	has(t, v.edit("{t}hash", "hash add", "new", "v", ""), "OOM")
	for kind := range creations {
		name := "{t}" + kind
		before := v.key(name, "")
		if row := before.Rows[0]; kind != "string" {
			if kind == "hash" || kind == "set" {
				has(t, v.editKey(name, before, "expire-element", object{"name": row[0].Data, "seen": row[len(row)-1].Digest}), "200 ")
			}
			has(t, v.edit(name, kind+" remove", string(row[0].Data), "", row[len(row)-1].Digest), "200 ")
			equal(t, kind+": the length", v.key(name, "").Length, before.Length-1)
			has(t, v.editKey(name, v.key(name, ""), "remove", object{"name": row[0].Data, "seen": row[len(row)-1].Digest}), "409 ")
			has(t, v.editKey(name, before, "delete", nil), "409 ")
		}
		if t.Failed() { // the key may be gone
			return
		}
		if kind == "list" {
			has(t, v.edit(name, "list remove", "2", "", v.seen(name)), "200 ")
			equal(t, "the list without its last b", testkit.Ask(t, c, "LRANGE", name, "0", "-1"), "1) \"b\"\n2) \"a\"\n3) \"a\"")
		}
		has(t, v.editKey(name, v.key(name, ""), "expire", object{"seconds": 1000}), "200 ")
		equal(t, kind+": has a TTL", testkit.Must(t, c, "TTL", name).Int > 0, true)
		has(t, v.editKey(name, v.key(name, ""), "delete", nil), "200 ")
		testkit.Expect(t, c, "(integer) 0", "EXISTS", name)
	}
}

func TestFreeingMemory(t *testing.T) {
	t.Parallel()
	noEviction := []string{"--maxmemory-policy", "noeviction"}
	for _, rule := range []string{"+eval", "-eval"} {
		t.Run("server "+rule, func(t *testing.T) {
			_, c, v := loggedIn(t, noEviction...)
			testkit.Must(t, c, "ACL", "SETUSER", "default", rule)
			freeingMemory(t, c, v, func() { testkit.Must(t, c, "CONFIG", "SET", "maxmemory", "1") })
		})
		t.Run("tenant "+rule, func(t *testing.T) {
			s, c, _ := loggedIn(t, noEviction...)
			testkit.Must(t, c, strings.Fields("ACL SETUSER shop on >pw db=0 ~* +@all -@admin -@dangerous "+rule)...)
			v := s.visit(t)
			has(t, v.login("shop", "pw"), "200 ")
			freeingMemory(t, c, v, func() {
				testkit.Must(t, c, "SET", "fill", strings.Repeat("x", 3<<20))
				testkit.Must(t, c, "ACL", "SETUSER", "shop", "maxmemory=2mb")
				awaitAnswer(v, "run", object{"line": "SET probe v"}, "OOM")
			})
		})
	}
	t.Run("cluster", func(t *testing.T) {
		cluster := testkit.StartCluster(t, 3, append(noEviction, "--auth-password", "secret", "--cluster-election-timeout", "2s")...)
		c, v := cluster.Dial(t, 0), server{url: fmt.Sprintf("http://%s:%d", cluster.Host(1), testkit.NodePort+1)}.visit(t)
		has(t, v.login("", "secret"), "200 ")
		freeingMemory(t, c, v, func() {
			for node := range 3 {
				testkit.Must(t, cluster.Dial(t, node), "CONFIG", "SET", "maxmemory", "1")
			}
		})
	})
}

func TestFullServerComparesAsItWrites(t *testing.T) {
	t.Parallel()
	s, c, v := loggedIn(t, "--maxmemory-policy", "noeviction")
	testkit.Must(t, c, "RPUSH", "list", "a", "b", "a", "c", "a")
	testkit.Must(t, c, "CONFIG", "SET", "maxmemory", "1")
	has(t, v.edit("list", "list remove", "2", "", v.seen("list")), "200 ")
	equal(t, "without the middle one of three equal elements", testkit.Ask(t, c, "LRANGE", "list", "1", "2"), "1) \"b\"\n2) \"c\"")

	// The pause holds another client's write, and behind that the console's, whose check has passed.
	seen, other := v.key("list", ""), s.admin(t)
	awaitPaused := func(clients int) {
		testkit.Eventually(t, "paused writes", func() bool {
			return strings.Contains(testkit.Must(t, c, "INFO", "clients").Text(), "blocked_clients:"+strconv.Itoa(clients))
		})
	}
	testkit.Must(t, c, "CLIENT", "PAUSE", "60000", "WRITE")
	popped, deleted := make(chan string, 1), make(chan string, 1)
	go func() { popped <- testkit.Ask(t, other, "LPOP", "list") }()
	awaitPaused(1)
	go func() { deleted <- v.editKey("list", seen, "delete", nil) }()
	awaitPaused(2)
	testkit.Must(t, c, "CLIENT", "UNPAUSE")
	// Either may run first, but not both.
	if pop, deletion := <-popped, <-deleted; pop == "(nil)" != strings.HasPrefix(deletion, "200 ") {
		t.Errorf("LPOP: %s, the deletion: %s", pop, deletion)
	}
}

func TestEditOfMemberIsAllOrNothing(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"+eval", "-eval"} {
		replace := func(v *visitor, member string) string {
			return v.post("upload", object{"key": []byte("set"), "type": "set", "action": "change", "name": []byte("a"), "value": []byte(member)}, nil)
		}
		t.Run("near a quota "+rule, func(t *testing.T) {
			s, c, _ := loggedIn(t, "--maxmemory-policy", "noeviction")
			testkit.Must(t, c, strings.Fields("ACL SETUSER shop on >pw db=0 ~* +@all -@admin -@dangerous maxmemory=2mb "+rule)...)
			testkit.Must(t, c, "SET", "fill", strings.Repeat("x", 1_900_000))
			testkit.Must(t, c, "SADDEX", "set", "EX", "1000", "MEMBERS", "1", "a")
			v, member := s.visit(t), strings.Repeat("m", 1_500_000)
			expiry := testkit.Ask(t, c, "SPEXPIRETIME", "set", "MEMBERS", "1", "a")
			has(t, v.login("shop", "pw"), "200 ")
			has(t, replace(v, member), "200 ")
			testkit.Expect(t, c, "(integer) 1", "SCARD", "set")
			equal(t, "the expiry time", testkit.Ask(t, c, "SPEXPIRETIME", "set", "MEMBERS", "1", member), expiry)
		})
		// With a storage backend, a set that is too large refuses SADD only when that runs.
		t.Run("refused addition "+rule, func(t *testing.T) {
			_, c, v := loggedIn(t, "--storage-backend", "lmdb")
			testkit.Must(t, c, "ACL", "SETUSER", "default", rule)
			testkit.Must(t, c, "SADD", "set", "a")
			for i := range 3 {
				testkit.Must(t, c, "SADD", "set", strings.Repeat(strconv.Itoa(i), browse.TransferBytesMax))
			}
			testkit.Must(t, c, "CONFIG", "SET", "maxmemory", "90mb")
			has(t, replace(v, "b"), "OOM")
			equal(t, "the old and the new member", testkit.Ask(t, c, "SMISMEMBER", "set", "a", "b"), "1) (integer) 1\n2) (integer) 0")
		})
	}
}
