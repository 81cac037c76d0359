package server_test

import (
	"net"
	"strconv"
	"testing"

	"hyperkv/internal/invariant"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// Writers, merges and the replica's connection together take the lock of the stream once in a hundred writes at most.
func TestStreamLocksPerPipelinedWrite(t *testing.T) {
	if testkit.RaceEnabled || invariant.Enabled {
		t.Skip("merges are paced by time, and writes are too slow for the count")
	}
	testkit.Slow(t)
	const writes, keys = 100_000, 500
	input := resp.AppendCommandString(nil, "CLIENT", "REPLY", "OFF")
	for i := range writes {
		input = resp.AppendCommandString(input, "SET", "key"+strconv.Itoa(i%keys), strconv.Itoa(i))
	}
	input = resp.AppendCommandString(input, "CLIENT", "REPLY", "ON")
	var pairs []string
	for i := range keys {
		pairs = append(pairs, "key"+strconv.Itoa(i), "")
	}
	for _, shards := range []int{2, 16, 64} {
		t.Run(strconv.Itoa(shards), func(t *testing.T) {
			flags := map[string]string{"event_loops": "2", "repl_diskless_sync_delay": "0", "aof_enabled": "no"}
			primary := open(t, testkit.ServerOptions{Shards: shards, Inline: true, Flags: flags})
			p := dial(t, "tcp", primary.Addresses()[0])
			r := dial(t, "tcp", open(t, testkit.ServerOptions{Shards: 2, Inline: true, Flags: flags}).Addresses()[0])
			testkit.Must(t, p, append([]string{"MSET"}, pairs...)...) // so that the count does not include waits for new memory
			host, port, _ := net.SplitHostPort(primary.Addresses()[0])
			testkit.Must(t, r, "REPLICAOF", host, port)
			testkit.AwaitReply(t, r, "master_link_status:up", "INFO", "replication")

			before := primary.StreamLocks()
			if err := p.Write(input); err != nil {
				t.Fatal(err)
			}
			if _, err := p.Receive(testkit.Patience); err != nil {
				t.Fatal(err)
			}
			testkit.Must(t, p, "WAIT", "1", "0")
			locks := primary.StreamLocks() - before
			if t.Logf("%d locks for %d writes", locks, writes); locks*100 > writes {
				t.Fail()
			}
			if got := testkit.Must(t, r, "GET", "key"+strconv.Itoa(keys-1)).Text(); got != strconv.Itoa(writes-1) {
				t.Errorf("after WAIT the replica has %q", got)
			}
		})
	}
}
