package storage

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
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

// Every other entry is pending, so each claim needs more than one command may read.
func TestClaimsOfALongStreamGoOnInSteps(t *testing.T) {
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
}

// startHalfPending starts a server with a long stream of which every other entry is pending, so that a trim with ACKED changes each leaf.
func startHalfPending(t *testing.T, name string, settings ...string) (s, model inside) {
	s, model = startLong(t, name, queues[1], settings...), start(t, "memory", "appendonly=no")
	model.produce(queues[1], 1, longElements+1, longBytes)
	for _, server := range []inside{s, model} {
		testkit.Load(t, server.Conn, longElements/2, func(i int) []string { return words(fmt.Sprint("XCLAIM q g c 0 ", 2*i+1, " FORCE JUSTID")) })
		server.do("XGROUP SETID q g $")
	}
	s.checkpoint()
	return s, model
}

func TestExactAckedTrimOfALongStreamIsComplete(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, command := range []string{"XTRIM q MAXLEN 0 ACKED", "XTRIM q MINID 15000 ACKED", "XADD q ACKED MAXLEN 9000 20000 f v"} {
		_, name := pretend()
		s, model := startHalfPending(t, name)
		s.do("MULTI", command, "MEMORY USAGE q SAMPLES 0")
		before, replies := model.ask("XLEN q"), testkit.Must(t, s, "EXEC").Elems
		if want := model.ask(command); replies[0].String() != want || model.ask("XLEN q") == before {
			t.Errorf("%s: %s, want %s", command, replies[0], want)
		}
		if replies[1].Int > smallLimit/2 {
			t.Errorf("%s has left %d bytes in memory", command, replies[1].Int)
		}
		for range 2 {
			for _, read := range []string{"XLEN q", "XRANGE q 7000 + COUNT 8", "DEBUG DIGEST"} {
				wantSameReply(t, s.client, model.client, read)
			}
			s.checkpoint()
			s.do("DEBUG DEMOTE")
		}
	}
}

// The leaves that a trim has written back are on disk, and its checkpoint is not.
func TestCrashAfterALongAckedTrim(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	disk, _ := pretend()
	var checkpointsFail atomic.Bool
	name, dir := fmt.Sprint("interrupted", pretended.Add(1)), "data_dir="+quickDir(t)
	backend.Register(name, func(o backend.Options) (backend.Backend, error) {
		b, err := disk.Open(o)
		return withoutCheckpoints{b, &checkpointsFail}, err
	})
	s, model := startHalfPending(t, name, dir, "storage_checkpoint_interval=3600")
	s.do("SAVE")
	written := s.during("storage_written_bytes_total", func() {
		checkpointsFail.Store(true)
		s.expect("XTRIM q MAXLEN 0 ACKED", fmt.Sprint(longElements/2))
	})
	if _ = s.stop(); written < longElements*longBytes/3 { // whose checkpoint fails
		t.Fatalf("%d bytes were written back", written)
	}
	checkpointsFail.Store(false)
	s = start(t, name, dir, "appendonly=no", withinSmallLimit)
	wantSameReply(t, s.client, model.client, "DEBUG DIGEST")
	for _, command := range []string{"XTRIM q MINID 3000 ACKED", "XTRIM q MAXLEN 500"} {
		wantSameReply(t, s.client, model.client, command)
	}
	s.do("CONFIG SET maxmemory 0", "DEBUG DEMOTE", "COPY q whole", "DEL whole")
	wantSameReply(t, s.client, model.client, "DEBUG DIGEST")
}

// withoutCheckpoints is a backend that can refuse the batches with a state.
type withoutCheckpoints struct {
	backend.Backend
	refuses *atomic.Bool
}

func (w withoutCheckpoints) Apply(b *backend.Batch) error {
	if w.refuses.Load() && slices.ContainsFunc(b.Changes(), func(c backend.Change) bool { return c.Table == backend.State }) {
		return errors.New("the process has crashed")
	}
	return w.Backend.Apply(b)
}
