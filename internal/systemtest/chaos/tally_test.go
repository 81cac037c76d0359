//go:build linux

package chaos

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// A tally is the progress of a run. Safe for concurrent use.
type tally struct {
	mu       sync.Mutex
	outcomes [done + 1]int
	done     map[string]int       // by verb
	written  map[string]time.Time // by tag: when a write was sent that has been acknowledged lately
}

func (t *tally) count(verb string, r result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.outcomes[r.outcome]++; r.outcome == done && r.text != "differs" {
		t.done[verb]++
	}
}

func (t *tally) wrote(key string, sent time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.written[key[:len(tags[0])]] = sent
}

func (t *tally) allWrittenSince(moment time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !slices.ContainsFunc(tags[:], func(tag string) bool { return t.written[tag].Before(moment) })
}

func (t *tally) allVerbsDone() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	verbs := append(slices.Concat(kinds...), casByWatch, transferByExec, transferByWatch, transferByScript, audit)
	return !slices.ContainsFunc(verbs, func(verb string) bool { return t.done[verb] == 0 })
}

func (t *tally) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return fmt.Sprintf("%d done, %d refused, %d unknown", t.outcomes[done], t.outcomes[refused], t.outcomes[unknown])
}
