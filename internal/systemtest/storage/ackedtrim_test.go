package storage

import (
	"fmt"
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
)

// More is pending at the head of the stream than one command may pin. A server without a backend is the model.
func TestAckedTrimPassesPendingEntries(t *testing.T) {
	t.Parallel()
	const pending = 2000
	_, name := pretend()
	s, model := startLong(t, name, queues[1]), start(t, "memory", "appendonly=no")
	model.produce(queues[1], 1, longElements+1, longBytes)
	for _, server := range []inside{s, model} {
		testkit.Load(t, server.Conn, pending, func(i int) []string { return words(fmt.Sprint("XCLAIM q g dead 0 ", i+1, " FORCE JUSTID")) })
		// The pending ID of a deleted entry must not hide the acknowledged entry beside it.
		server.do("XGROUP SETID q g $", "XDEL q 1001", "XACK q g 1002 1500 1501 1502 1503 1504 1505 1506 1507 1508")
	}
	s.checkpoint()
	for _, command := range []string{
		"XADD q MINID 8 ACKED 20000 f v", "XTRIM q MINID 1200 ACKED", "XADD q MAXLEN 15950 ACKED 20001 f v", "XTRIM q MINID 2100 ACKED",
		"XTRIM q MAXLEN ~ 100 LIMIT 150 ACKED", "XTRIM q MINID ~ 2400 ACKED", "XADD q MAXLEN ~ 15500 ACKED 20002 f v",
	} {
		s.expect(command, model.ask(command))
		s.expect("XLEN q", model.ask("XLEN q"))
		s.checkpoint()
	}
	for range 100 {
		s.do("XTRIM q MINID ~ 15000 LIMIT 0 ACKED")
	}
	const exact = "XTRIM q MINID 15000 ACKED"
	s.do(exact)
	model.do(exact)
	s.expect("XLEN q", model.ask("XLEN q"))
	s.expect("XRANGE q "+strconv.Itoa(pending)+" + COUNT 2", model.ask("XRANGE q "+strconv.Itoa(pending)+" + COUNT 2"))
}
