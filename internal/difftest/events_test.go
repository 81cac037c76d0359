package difftest

import (
	"slices"
	"testing"
)

// One of the two known differences adds an event and the other saves one, so the lists are equally long.
func TestForgetNewerWithTwoDifferencesInOneStep(t *testing.T) {
	var p pair
	p.listeners[redis] = &listener{overdue: map[string]bool{}}
	var events [2][]string
	events[hyperkv] = []string{"__keyevent@0__:del a", "__keyevent@0__:xgroup-createconsumer s", "__keyevent@0__:lpush l"}
	events[redis] = []string{"__keyevent@0__:set a", "__keyevent@0__:expire a", "__keyevent@0__:lpush l"}
	p.forgetNewer(&events)
	if want := []string{"__keyevent@0__:lpush l"}; !slices.Equal(events[hyperkv], want) || !slices.Equal(events[redis], want) {
		t.Errorf("%q are left, want %q of each", events, want)
	}
}

// A reference older than Redis 7.2 has no consumer to delete if the consumer never read an entry.
func TestForgetNewerWithDeletedIdleConsumer(t *testing.T) {
	var p pair
	var events [2][]string
	events[hyperkv] = []string{"__keyevent@0__:xgroup-delconsumer s"}
	p.forgetNewer(&events)
	if len(events[hyperkv]) != 0 {
		t.Errorf("%q is left", events[hyperkv])
	}
}
