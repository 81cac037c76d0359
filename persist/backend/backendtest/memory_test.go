package backendtest

import (
	"errors"
	"slices"
	"testing"
	"time"

	"hyperkv/persist/backend"
)

func TestMemoryConforms(t *testing.T) {
	// It has no disk, ends with its process, and flushes when it is told to.
	foreign := []string{"FullDisk", "Kill", "FlushedFollows"}
	for _, part := range parts {
		if !slices.Contains(foreign, part.name) {
			t.Run(part.name, func(t *testing.T) { part.test(newSubject(t, NewMemory().Open)) })
		}
	}
}

func TestLossOfPowerLeavesWhatWasFlushed(t *testing.T) {
	m := NewMemory()
	s := newSubject(t, m.Open)
	s.open()
	s.apply(putKeys(new(backend.Batch), 0, 10))
	s.must(s.Flush())
	s.apply(putKeys(new(backend.Batch), 10, 10))
	m.LosePower()
	s.wantClosed("Flush", s.Flush())
	s.reopen()
	s.must(hasKeys(s, 0, 10))
}

func TestMemoryFailsAsTold(t *testing.T) {
	m, broken := NewMemory(), errors.New("broken")
	s := newSubject(t, m.Open)
	s.open()
	f := func(fail func(error), call func() error) {
		t.Helper()
		fail(broken)
		if err := call(); err != broken {
			t.Errorf("got %v, want %v", err, broken)
		}
		fail(nil)
		s.must(call())
	}
	f(m.FailApply, func() error { return s.try(putKeys(new(backend.Batch), 0, 1)) })
	f(m.FailFlush, s.Flush)
	f(m.FailReads, func() error { return hasKeys(s, 0, 1) })
}

func TestHeldReadSeesItsOwnMoment(t *testing.T) {
	m := NewMemory()
	s := newSubject(t, m.Open)
	s.open()
	s.apply(putKeys(new(backend.Batch), 0, 1))
	release, result := m.HoldReads(), make(chan bool)
	go func() {
		_, found, _ := s.Get(backend.Values, backend.Key{}, nil)
		result <- found
	}()
	for m.Reads() == 0 {
		time.Sleep(time.Millisecond)
	}
	s.apply(deleteKeys(new(backend.Batch), 0, 1))
	release()
	if !<-result {
		t.Error("the read saw a later batch")
	}
}
