package storage

import (
	"fmt"
	"slices"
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

// Each trim passes most of a stream that is larger than memory. Some entries are pending, and so is the ID of a deleted one.
func TestExactTrimOfALongStreamIsNotRefused(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, command := range []string{"XADD q ACKED MAXLEN 1000 20000 f v", "XTRIM q MINID 15000 ACKED", "XTRIM q MAXLEN 1001 DELREF", "XADD q DELREF MINID 15001 20000 f v"} {
		_, name := pretend()
		s, model := startLong(t, name, queues[1]), start(t, "memory", "appendonly=no")
		model.produce(queues[1], 1, longElements+1, longBytes)
		for _, server := range []inside{s, model} {
			server.do("XCLAIM q g c 0 1 700 701 5000 9000 15990 FORCE JUSTID", "XGROUP SETID q g $", "XDEL q 5000")
		}
		s.checkpoint()
		if n := s.during(leafReads, func() { s.expect(command, model.ask(command)) }); n > 20 {
			t.Errorf("%s has read %d leaves", command, n)
		}
		s.checkpoint()
		for _, read := range []string{"XLEN q", "XPENDING q g", "XRANGE q - + COUNT 8"} {
			wantSameReply(t, s.client, model.client, read)
		}
	}
}

// Every other entry is pending, so each leaf changes, and each claim needs more than one command may read.
func TestTrimsAndClaimsOfALongStreamGoOnInSteps(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	_, name := pretend()
	s := startLong(t, name, queues[1])
	claim := words("XCLAIM q g c 0")
	for id := 1; id <= longElements; id += 2 {
		claim = append(claim, strconv.Itoa(id))
	}
	for rest := claim[5:]; len(rest) > 0; {
		claimed := len(testkit.Must(t, s, slices.Concat(claim[:5], rest, []string{"FORCE", "JUSTID"})...).Elems)
		if rest = rest[claimed:]; claimed == 0 {
			t.Fatalf("%d entries are not claimed", len(rest))
		}
	}
	s.do("XGROUP SETID q g $")
	claimed := 0
	for cursor := "0"; cursor != "0-0"; {
		page := testkit.Must(t, s, "XAUTOCLAIM", "q", "g", "d", "0", cursor, "COUNT", "99999").Elems
		cursor, claimed = page[0].Text(), claimed+len(page[1].Elems)
	}
	if claimed != longElements/2 {
		t.Errorf("XAUTOCLAIM has claimed %d entries", claimed)
	}
	s.expect("XREADGROUP GROUP g e CLAIM 0 STREAMS q >", label(1))
	for testkit.Must(t, s, words("XTRIM q MAXLEN 0 ACKED")...).Int > 0 {
		s.checkpoint()
	}
	s.expect("XLEN q", fmt.Sprint("(integer) ", longElements/2))
}
