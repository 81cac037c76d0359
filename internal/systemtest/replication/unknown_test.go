package replication

import (
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A replica gets the writes that it knows of a transaction, whatever else the transaction has.
func TestTransactionWithACommandThatTheReplicaLacks(t *testing.T) {
	for name, start := range map[string]func(testing.TB, ...string) *testkit.Server{"Redis 8": testkit.StartRedis8, "Valkey 9": testkit.StartValkey9} {
		t.Run(name, func(t *testing.T) {
			replica := testkit.Connect(t, start(t, "--dir", t.TempDir()))
			s := testkit.StartBinary(t, "--repl-diskless-sync-delay", "0")
			c := testkit.Connect(t, s)
			systemtest.Follow(t, replica, s.Addr)
			testkit.AwaitReply(t, replica, "master_link_status:up", "INFO", "replication") // a snapshot with a document would end the replica
			arrives := func(order string) {
				t.Helper()
				testkit.Expect(t, c, "(integer) 1", "WAIT", "1", "0")
				testkit.Expect(t, replica, `"`+order+`"`, "GET", "order")
			}
			for _, other := range []string{
				"JSON.SET cart $ []", "json.arrappend cart $ 1", "FT.CREATE tags SCHEMA tag TAG", "FT.SYNUPDATE tags g a b", "FT.DICTADD d a", "FT.DICTDEL d a",
				"SADDEX s EX 1000 MEMBERS 1 a",
				"SPERSIST s MEMBERS 1 a", "HSETEX h EX 1000 FIELDS 2 f v g w", "HGETDEL h FIELDS 1 f", "XADD x IDMP p 1 * f v", "CL.THROTTLE rate 5 5 60",
			} {
				order := strings.Fields(other)[0]
				systemtest.DoLines(t, c, "MULTI", "SET order "+order, other, "EXEC")
				arrives(order)
			}
			testkit.Must(t, c, "EVAL", "redis.call('JSON.DEL', 'cart') redis.call('SET', 'order', 'script')", "0")
			arrives("script")

			// The replica discards the SELECT together with the documents.
			systemtest.DoLines(t, c, "SELECT 3", "JSON.MSET a $ 1 b $ 2", "SET order third")
			testkit.Must(t, replica, "SELECT", "3")
			arrives("third")
		})
	}
}

// The way back after a cutover: the old primary asks for a backlog that was written without any foreign replica.
func TestOldPrimaryDoesNotResumeAheadOfSuchATransaction(t *testing.T) {
	redis := testkit.StartRedis8(t, "--dir", t.TempDir(), "--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "3600")
	s := testkit.StartBinary(t, "--repl-diskless-sync-delay", "0")
	old, c := testkit.Connect(t, redis), testkit.Connect(t, s)
	systemtest.Follow(t, c, redis.Addr)
	testkit.AwaitReply(t, c, "master_link_status:up", "INFO", "replication")
	systemtest.DoLines(t, c, "REPLICAOF NO ONE", "MULTI", "SET order paid", "JSON.SET cart $ []", "EXEC", "DEL cart")
	systemtest.Follow(t, old, s.Addr)
	testkit.Expect(t, c, "(integer) 1", "WAIT", "1", "0")
	testkit.Expect(t, old, `"paid"`, "GET", "order")
}
