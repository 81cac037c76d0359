package embedded_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// Other clients are served while a transaction's collections are copied, and the transaction sees what they did.
func TestTransactionCopiesAhead(t *testing.T) {
	for meanwhile, want := range map[string]string{
		"PING":                       "(integer) 20000",
		"RPUSH list more":            "(integer) 20001",
		"CONFIG SET maxmemory 1":     "(integer) 20000", // as if the copies had filled the memory
		"DEL list":                   "no such key",
		"SWAPDB 0 1":                 "no such key",
		"SET watched 1":              "(nil)",
		"ECHO demoted":               "READONLY",
		"CLIENT PAUSE 1000000 WRITE": "shutting down",
	} {
		t.Run(meanwhile, func(t *testing.T) {
			l := newLab(t, 3, epoch)
			defer l.Close()
			l.Shards.TransferBytes, l.Shards.TransferGate = 1, make(chan struct{})
			mover, other := l.client(t), l.client(t)
			defer mover.Close()
			defer other.Close()
			for _, key := range []string{"list", "away"} {
				must(t, other, strings.Fields("RPUSH "+key+strings.Repeat(" "+key+"-0123456789", 20_000))...)
			}
			for _, command := range []string{"WATCH watched", "MULTI", "MOVE away 2", "COPY list copy", "RENAME list away", "LLEN away"} {
				must(t, mover, strings.Fields(command)...)
			}
			before, reply := l.Shards.Bytes(), make(chan string, 1)
			go func() { reply <- fmt.Sprint(mover.Do("EXEC")) }()
			copyUntil(t, l, before+before*3/4)
			if must(t, other, strings.Fields(meanwhile)...); strings.Contains(meanwhile, "PAUSE") {
				l.EndTransfers()
			}
			l.CloseToWrites(meanwhile == "ECHO demoted")
			close(l.Shards.TransferGate)
			if got := <-reply; !strings.Contains(got, want) {
				t.Errorf("EXEC answers %s", got)
			}
			must(t, other, "CLIENT", "UNPAUSE")
			l.CloseToWrites(false)
			for _, database := range []string{"0", "1", "2"} {
				must(t, mover, "SELECT", database)
				must(t, mover, "DEL", "list", "away", "copy", "watched")
			}
			testkit.Eventually(t, "all memory is free", func() bool { return l.Shards.Bytes() == 0 && l.Shards.Passing() == 0 })
		})
	}
}
