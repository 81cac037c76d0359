package accounts

import (
	"syscall"
	"testing"
)

func TestMemoryIsKnownWithoutFreeDescriptors(t *testing.T) {
	if anonymous, ok := AnonymousBytes(); !ok || anonymous <= 0 || anonymous >= ResidentBytes() {
		t.Fatalf("%d anonymous bytes of %d", anonymous, ResidentBytes())
	}
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	setLimit := func(descriptors uint64) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: descriptors, Max: limit.Max}); err != nil {
			t.Fatal(err)
		}
	}
	setLimit(0)
	_, ok := AnonymousBytes()
	setLimit(limit.Cur)
	if !ok {
		t.Error("the memory is unknown")
	}
}
