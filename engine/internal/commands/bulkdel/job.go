package bulkdel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/users"
	"hyperkv/resp"
)

// The states of a job. The last three are final.
const (
	stateRunning = "running"
	// stateWaiting: the job goes on by itself when a pause, an election or a slot migration is over.
	stateWaiting = "waiting"
	// stateDone: every key that existed throughout the job has been looked at.
	stateDone    = "done"
	stateStopped = "stopped"
	stateFailed  = "failed"
)

// A stopReason says who has stopped a job. A job that ends with any other error has failed.
type stopReason string

func (r stopReason) Error() string { return string(r) }

const (
	errAbandoned stopReason = "the client no longer waits for the job"
	errShutdown  stopReason = "the server is shutting down"
	errKilled    stopReason = "the job's client was killed"
)

// A job is one BULKDEL MATCH or DRYRUN. Safe for concurrent use: the fields before mu are immutable.
type job struct {
	request
	engine   *engine.Engine
	id       string
	account  *users.Account // nil for a client inside the process, which may do everything
	userName string
	database int
	started  time.Time
	pinnedAt int64 // the same by the monotonic clock: a later SWAPDB fails the job
	// stop asks the job to end. The first reason counts.
	stop context.CancelCauseFunc

	mu       sync.Mutex
	progress progress // guarded by mu, and written only by the job's goroutine
	waiters  []func() // guarded by mu; see whenEnded
}

// progress is the part of a job's report that changes.
type progress struct {
	tally
	state   string
	reason  string // why the job waits, was stopped or has failed
	percent int64
	deleted int64
	ended   time.Time // zero until the state is final
}

// A tally is what a scan has found. When keys have to be scanned again, the tally goes back to where the scan of those
// keys began.
type tally struct {
	matched int64 // keys that the user may delete
	denied  int64 // keys that match, but that the user may not delete
	// sample is the first of the matched keys. Its elements never change.
	sample []string
}

const (
	// sampleKeysMax is how many keys a dry run names, and sampleBytesMax how much of each name the report keeps.
	sampleKeysMax  = 10
	sampleBytesMax = 1024
)

func (t *tally) add(matched [][]byte, denied int) {
	t.matched += int64(len(matched))
	t.denied += int64(denied)
	for _, key := range matched[:min(len(matched), sampleKeysMax-len(t.sample))] {
		full := t.sample[:len(t.sample):len(t.sample)] // so that append copies: published tallies share the array
		t.sample = append(full, string(key[:min(len(key), sampleBytesMax)]))
	}
}

func (j *job) publish(p progress) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.progress = p
}

// end publishes the final progress, and tells the waiters.
func (j *job) end(p progress) {
	j.mu.Lock()
	waiters := j.waiters
	j.progress, j.waiters = p, nil
	j.mu.Unlock()
	for _, waiter := range waiters {
		waiter()
	}
}

// whenEnded has f called once the progress is final, at once if the progress is final already. f must not block.
func (j *job) whenEnded(f func()) {
	j.mu.Lock()
	running := j.progress.ended.IsZero()
	if running {
		j.waiters = append(j.waiters, f)
	}
	j.mu.Unlock()
	if !running {
		f()
	}
}

func (j *job) current() progress {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.progress
}

func (j *job) running() bool { return j.current().ended.IsZero() }

// final returns the progress of a job that has ended with err, which is nil if the job is done.
func (p progress) final(err error, now time.Time) progress {
	p.ended = now
	var stopped stopReason
	switch {
	case err == nil:
		p.state, p.reason, p.percent = stateDone, "", 100
	case errors.As(err, &stopped):
		p.state, p.reason = stateStopped, stopped.Error()
	default:
		p.state, p.reason = stateFailed, err.Error()
	}
	return p
}

// writeResult answers the client that has waited for the job. Anything but a complete job is an error, so that a program
// cannot take a partial deletion for a complete one.
func (j *job) writeResult(w *resp.Writer) error {
	p := j.current()
	if p.ended.IsZero() { // CLIENT UNBLOCK
		return resp.Error(fmt.Sprintf("UNBLOCKED job %s is being stopped: see BULKDEL STATUS", j.id))
	}
	if p.state != stateDone {
		return resp.Error(fmt.Sprintf("ERR job %s %s after deleting %d keys: %s", j.id, p.state, p.deleted, p.reason))
	}
	return j.writeReport(w)
}

// writeReport writes a map with the same fields for every job.
func (j *job) writeReport(w *resp.Writer) error {
	p := j.current()
	until := p.ended
	if until.IsZero() {
		until = j.engine.Now()
	}
	at, fields := w.Deferred(), 0
	field := func(name string) *resp.Writer {
		fields++
		w.BulkString(name)
		return w
	}
	dryRun := int64(0)
	if j.dryRun {
		dryRun = 1
	} else {
		p.matched = p.deleted // a slice that is repeated no longer finds the keys that the first attempt has deleted
	}
	field("id").BulkString(j.id)
	field("state").BulkString(p.state)
	field("reason").BulkString(p.reason)
	field("percent").Int(p.percent)
	field("matched").Int(p.matched)
	field("deleted").Int(p.deleted)
	field("denied").Int(p.denied)
	field("sample").BulkStrings(slices.DeleteFunc(slices.Clone(p.sample), func(key string) bool {
		return !j.account.User().MayAccess(j.database, []byte(key), users.AnyAccess)
	})...)
	field("pattern").Bulk(j.pattern)
	field("type").BulkString(j.typeName)
	field("rate").Int(j.rate)
	field("dry-run").Int(dryRun)
	field("db").Int(int64(j.database))
	field("user").BulkString(j.userName)
	field("started-ms").Int(j.started.UnixMilli())
	field("elapsed-ms").Int(max(until.Sub(j.started).Milliseconds(), 0))
	w.SetMap(at, fields)
	return nil
}
