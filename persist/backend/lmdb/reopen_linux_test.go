//go:build cgo

package lmdb

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hyperkv/persist/backend"
)

// failLastPage makes the descriptor read-only by which LMDB writes the last page of each commit.
func failLastPage(t *testing.T, s *store) {
	readOnly, err := os.Open(s.file.Name())
	must(t, err)
	defer readOnly.Close()
	links, _ := filepath.Glob("/proc/self/fd/*")
	for _, link := range links {
		fd, _ := strconv.Atoi(filepath.Base(link))
		target, _ := os.Readlink(link)
		if flags, _ := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0); target == s.file.Name() && flags&unix.O_DSYNC != 0 {
			must(t, unix.Dup3(int(readOnly.Fd()), fd, unix.O_CLOEXEC))
			return
		}
	}
	t.Fatal("LMDB has no such descriptor")
}

func TestWritesResumeAfterAFailedCommit(t *testing.T) {
	s := open(t, backend.Options{Dir: t.TempDir()})
	has := func(r backend.Reader, number uint64, want bool) {
		t.Helper()
		if _, found, err := r.Get(backend.Values, backend.Key{Number: number}, nil); err != nil || found != want {
			t.Fatalf("value %d: found %v, want %v: %v", number, found, want, err)
		}
	}
	must(t, s.Apply(puts(1, 1000)))
	failLastPage(t, s)
	if s.Apply(puts(2, 1000)) == nil {
		t.Fatal("the commit does not fail")
	}
	has(s, 1, true)
	has(s, 2, false)
	must(t, s.Apply(puts(2, 1000)))
	has(s, 2, true)

	// A view reads to its end first.
	view, err := s.View()
	must(t, err)
	failLastPage(t, s)
	if s.Apply(puts(3, 1000)) == nil {
		t.Fatal("the commit does not fail")
	}
	if err := s.Apply(puts(3, 1000)); !errors.Is(err, errBeingRead) {
		t.Fatalf("with a view open: %v", err)
	}
	has(view, 2, true)
	view.Close()
	must(t, s.Apply(puts(3, 1000)))
	has(s, 3, true)
}

func TestPoolStaysWhileDescriptorsAreLacking(t *testing.T) {
	s := open(t, backend.Options{Dir: t.TempDir()})
	must(t, s.Apply(puts(1, 1000)))
	s.pool.timer = time.AfterFunc(time.Hour, func() {})
	first := s.env

	var limit unix.Rlimit
	must(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &limit))
	must(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: limit.Max}))
	s.freePool()
	_, found, err := s.Get(backend.Values, backend.Key{Number: 1}, nil)
	must(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &limit))
	if !found || err != nil {
		t.Fatalf("without descriptors, a read has found the record: %v, with the error %v", found, err)
	}

	if s.freePool(); s.env == nil || s.env == first {
		t.Error("the environment is not reopened once there are descriptors")
	}
}
