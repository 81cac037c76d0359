package openfiles

import "testing"

func TestClientsUnderALimit(t *testing.T) {
	f := func(s Server, limit, want int64) {
		t.Helper()
		if got := s.Clients(limit); got != want {
			t.Errorf("%+v: %d clients fit under a limit of %d, want %d", s, got, limit, want)
		}
		if least := s.LimitFor(want); want > 0 && (least > limit || s.Clients(least) != want || s.Clients(least-1) == want) {
			t.Errorf("%+v: %d is not the lowest limit for %d clients", s, least, want)
		}
	}
	f(Server{2, 2, "memory", 0}, 1024, 896)
	f(Server{2, 2, "lmdb", 0}, 1024, 896)
	f(Server{64, 2, "memory", 0}, 1024, 664)
	f(Server{64, 2, "memory", 2}, 1024, 408)
	f(Server{64, 64, "memory", 0}, 1024, 416)
	f(Server{2, 2, "rocksdb", 0}, 150, 0)
	f(Server{2, 2, "rocksdb", 0}, 200, 8)
	f(Server{2, 2, "rocksdb", 0}, 1024, 640)
	f(Server{2, 2, "rocksdb", 0}, 10704, 10000)
}
