package bulkdel

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"time"

	"hyperkv/internal/scancursor"
	"hyperkv/resp"
	"hyperkv/shard"
)

const (
	// A slice looks at about sliceKeysMax keys. Under RATE a slice is a tenth of a second's keys, but sliceKeysMin at least.
	sliceKeysMax = 512
	sliceKeysMin = 16

	// pollEvery is how often a waiting job looks whether it can go on.
	pollEvery = 20 * time.Millisecond
	// retryPatience is how long a slice is repeated after errors that pass by themselves. Then the job fails.
	retryPatience = time.Minute
	// stopGrace is how long a stopped job waits for the reply to a command under way, which makes its count exact.
	stopGrace = time.Second
)

// A target runs the commands of one job, as the job's user and in the job's database. The context of a call ends only
// when the call is to be abandoned. Owned by the job's goroutine.
type target interface {
	// shards is how many shards a SCAN cursor goes through.
	shards() int
	// groupStart is the cursor at which the shard group of a cursor begins.
	groupStart(cursor uint64) uint64
	// scan runs a SCAN command, whose cursor is given. errCursorLost sends the job back to groupStart.
	scan(ctx context.Context, cursor uint64, command [][]byte) (resp.Value, error)
	// unlink deletes keys, each by a command of its own unless together is set. deleted counts the keys whose deletion
	// was acknowledged, also after an error.
	unlink(ctx context.Context, keys [][]byte, together bool) (deleted int64, err error)
	// endPass is called after the last shard. again reports that keys may have evaded the scan.
	endPass(ctx context.Context) (again bool, err error)
	close()
}

func openTarget(j *job) (target, error) {
	if j.engine.Cluster() != nil {
		return openCluster(j)
	}
	return openLocal(j)
}

// A waitReason is an error for which a job waits without a time limit.
type waitReason string

func (r waitReason) Error() string { return string(r) }

const errPaused waitReason = "clients are paused"

// A passingError is one that is likely to be gone within retryPatience.
type passingError struct{ error }

// replyError returns the error in a reply, or nil. NOPERM passes because the rules have changed since the job has looked
// at them, or differ between two nodes for a moment: the next attempt goes by the new rules.
func replyError(reply resp.Value) error {
	err := reply.Err()
	if err != nil && slices.Contains([]string{"BUSY", "CLUSTERDOWN", "LOADING", "NOPERM", "TRYAGAIN"}, shard.ErrorPrefix(err)) {
		return passingError{err}
	}
	return err
}

// A walk is the state of a running job. Owned by the job's goroutine.
type walk struct {
	job      *job
	rights   rights
	target   target
	progress progress
	cursor   uint64
	// atGroupStart is the tally when the cursor was at the start of its shard group.
	atGroupStart tally
	denied       recentKeys
	// due is when RATE allows the next slice.
	due time.Time
}

// run takes the job to its end. ctx ends when the job is to stop.
func (w *walk) run(ctx context.Context) {
	j := w.job
	log := j.engine.Log.With("job", j.id, "user", j.userName, "db", j.database, "pattern", fmt.Sprintf("%.200s", j.pattern))
	if !j.dryRun {
		log.Info("BULKDEL has started")
	}
	commands, abandon := context.WithCancel(context.Background())
	go func() {
		<-ctx.Done()
		_ = sleep(commands, stopGrace)
		abandon()
	}()
	err := w.passes(ctx, commands)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	j.stop(nil)
	abandon()
	w.target.close()

	p := w.progress.final(err, j.engine.Now())
	if !j.dryRun {
		log.Info("BULKDEL has ended", "state", p.state, "deleted", p.deleted, "denied", p.denied, "reason", p.reason)
	}
	j.end(p)
}

// passes scans the database, more than once only if slots have moved meanwhile.
func (w *walk) passes(ctx, commands context.Context) error {
	for again := true; again; {
		w.progress.tally, w.atGroupStart, w.denied = tally{}, tally{}, recentKeys{}
		for last := false; !last; {
			if err := w.retry(ctx, func() (err error) { last, err = w.slice(commands); return err }); err != nil {
				return err
			}
		}
		if err := w.retry(ctx, func() (err error) { again, err = w.target.endPass(commands); return err }); err != nil {
			return err
		}
	}
	return nil
}

// retry runs a step when it is due, until the step succeeds or there is no hope, and publishes the progress.
func (w *walk) retry(ctx context.Context, step func() error) error {
	runtime.Gosched() // on one processor, clients would wait for the scheduler to preempt the job
	var failingSince time.Time
	for pause := time.Until(w.due); ; pause = pollEvery {
		if err := sleep(ctx, pause); err != nil {
			return err
		}
		if err := w.rights.check(); err != nil {
			return err
		}
		err := step()
		switch err.(type) {
		case nil:
			w.progress.state, w.progress.reason = stateRunning, ""
			w.job.publish(w.progress)
			return nil
		case waitReason:
			failingSince = time.Time{}
		case passingError:
			if failingSince.IsZero() {
				failingSince = time.Now()
			} else if time.Since(failingSince) > retryPatience {
				return err
			}
		default:
			return err
		}
		w.progress.state, w.progress.reason = stateWaiting, err.Error()
		w.job.publish(w.progress)
	}
}

// slice scans from the cursor and deletes what it finds. After an error the slice may be repeated.
func (w *walk) slice(ctx context.Context) (last bool, err error) {
	j := w.job
	if paused, _ := j.engine.PauseInfo(); paused == "all" || paused == "write" && !j.dryRun {
		return false, errPaused // rather than blocking in UNLINK, where the job could neither say so nor stop at once
	}
	page, err := w.target.scan(ctx, w.cursor, w.scanCommand())
	if errors.Is(err, errCursorLost) {
		w.cursor, w.progress.tally, w.denied = w.target.groupStart(w.cursor), w.atGroupStart, recentKeys{}
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if err := j.engine.Shards.CheckPin(j.database, j.pinnedAt); err != nil { // UNLINK checks again, under its turns
		return false, err
	}
	next, keys, err := parsePage(page)
	if err != nil {
		return false, err
	}
	allowed, denied, together := w.rights.filter(keys)
	if !j.dryRun && len(allowed) > 0 {
		deleted, err := w.target.unlink(ctx, allowed, together)
		if w.progress.deleted += deleted; err != nil {
			return false, err
		}
	}
	w.progress.add(allowed, w.denied.add(denied))
	if j.rate > 0 {
		w.due = time.Now().Add(time.Duration(len(allowed)) * time.Second / time.Duration(j.rate))
	}
	if index, _ := shard.DecodeCursor(next); next == 0 || index >= w.target.shards() {
		w.cursor, w.due, w.progress.percent = 0, time.Time{}, 99
		return true, nil
	}
	if w.target.groupStart(next) != w.target.groupStart(w.cursor) {
		w.atGroupStart = w.progress.tally
	}
	w.cursor, w.progress.percent = next, min(int64(100*shard.CursorProgress(next, w.target.shards())), 99)
	return false, nil
}

func (w *walk) scanCommand() [][]byte {
	j, count := w.job, int64(sliceKeysMax)
	if j.rate > 0 {
		count = min(max(j.rate/10, sliceKeysMin), sliceKeysMax)
	}
	command := [][]byte{
		[]byte("SCAN"), strconv.AppendUint(nil, w.cursor, 10), []byte("MATCH"), j.pattern, []byte("COUNT"), strconv.AppendInt(nil, count, 10),
	}
	if j.typeName != "" {
		command = append(command, []byte("TYPE"), []byte(j.typeName))
	}
	return command
}

// parsePage reads a reply of SCAN. The keys borrow from the reply.
func parsePage(page resp.Value) (next uint64, keys [][]byte, err error) {
	if err := replyError(page); err != nil {
		return 0, nil, err
	}
	ok := len(page.Elems) == 2
	if ok {
		next, ok = shard.ParseCursor(page.Elems[0].Str)
	}
	if !ok {
		return 0, nil, fmt.Errorf("unexpected reply to SCAN: %.100s", page)
	}
	for _, key := range page.Elems[1].Elems {
		keys = append(keys, key.Str)
	}
	return scancursor.Lengthen(next), keys, nil
}

// recentKeys keeps a job from counting a key twice. The job's deletions shrink the index, and SCAN then returns again the
// keys that are left just before the cursor. Between recentKeysMin and twice as many of the last keys are remembered, by hash.
type recentKeys struct{ newer, older map[uint64]bool }

const recentKeysMin = 2048 // several times what a segment of the index holds

// add returns how many of the keys were not remembered.
func (r *recentKeys) add(keys [][]byte) (fresh int) {
	for _, key := range keys {
		hash := shard.Hash(key)
		if !r.newer[hash] && !r.older[hash] {
			fresh++
		}
		if r.newer == nil || len(r.newer) == recentKeysMin {
			r.older, r.newer = r.newer, map[uint64]bool{}
		}
		r.newer[hash] = true
	}
	return fresh
}

// sleep returns an error if ctx has ended, or ends before the time is over.
func sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
