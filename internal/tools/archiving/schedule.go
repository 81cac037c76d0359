package archiving

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/archive"
)

// A Schedule says how long it is from now to the next backup, when the last began at a time; that
// is zero before the first. It is asked again while the wait lasts, and may then shorten the wait.
type Schedule func(last time.Time) time.Duration

// Every is a backup at once, and then one after each interval; or right after one that took longer.
func Every(interval time.Duration) Schedule {
	return func(last time.Time) time.Duration {
		if last.IsZero() {
			return 0
		}
		return interval - time.Since(last)
	}
}

// Cron is a backup at the times of a line of a crontab, in the LocalZone.
func Cron(line string) (Schedule, error) {
	if strings.Contains(line, "=") {
		return nil, fmt.Errorf("--cron %q: set the zone by the variable TZ", line)
	}
	if strings.EqualFold(strings.TrimSpace(line), "@reboot") { // once, when the command starts
		return Every(math.MaxInt64), nil
	}
	zone, err := LocalZone()
	if err != nil {
		return nil, fmt.Errorf("--cron: %w", err)
	}
	times, err := parseCron(line, zone)
	if err != nil {
		return nil, fmt.Errorf("--cron %q: %w", line, err)
	}
	if times.Next(time.Now()).IsZero() {
		return nil, fmt.Errorf("--cron %q names a day that never comes", line)
	}
	return atTimes(times.Next, time.Now), nil
}

const (
	// clockStepMax is how far the system's clock may be set back without a backup being repeated, as in cron. After a longer
	// step the schedule follows the new time.
	clockStepMax = 3 * time.Hour
	// clockPoll is how often a wait looks at the system's clock, which may have been set, or have run on during a suspend.
	clockPoll = 30 * time.Second
)

// atTimes is one backup at each time that next returns. A time stays due until a backup begins.
func atTimes(next func(after time.Time) time.Time, clock func() time.Time) Schedule {
	var due, from, began time.Time // due is the first time after from
	return func(last time.Time) time.Duration {
		now := clock()
		if !last.Equal(began) || due.IsZero() {
			if from, began = now, last; due.After(now) {
				from = due
			}
			due = next(from)
		}
		if from.Round(0).Sub(now) > clockStepMax {
			from, due = now, next(now)
		}
		return due.Sub(now)
	}
}

// wait returns when the next backup is due, or ctx ends.
func (s Schedule) wait(ctx context.Context, last time.Time) {
	for left := s(last); left > 0; {
		pause := min(left, clockPoll)
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		left = min(left-pause, s(last))
	}
}

// Repeat makes backups until ctx ends. It returns at once if the archive cannot be used; a backup that
// fails later is told to complaints, and the next is tried at its time.
func (p *Place) Repeat(ctx context.Context, o Options, schedule Schedule, complaints io.Writer) error {
	if err := p.checkSource(o.Source.Dir); err != nil {
		return err
	}
	if err := archive.Usable(ctx, p.Store, p.Key); err != nil {
		return err
	}
	o.scheduled = true
	for last, mark := (time.Time{}), lastMarkIn(o.Source.Dir); ; {
		waiting, endWait := context.WithCancel(ctx)
		go awaitResync(waiting, o.Source.Dir, mark, endWait)
		schedule.wait(waiting, last)
		began := time.Now()
		if waiting.Err() == nil { // or the backup is an extra one
			last = began
		}
		if endWait(); ctx.Err() != nil {
			return nil
		}
		mark = lastMarkIn(o.Source.Dir)
		err := p.Backup(ctx, o)
		if !mark.Mark { // marks are noted from the first backup on
			mark = lastMarkIn(o.Source.Dir)
		}
		p.Meter.Rest()
		if err == nil || errors.Is(err, datatools.ErrPartial) {
			o.Full = false
		} else if ctx.Err() == nil {
			fmt.Fprintf(complaints, "hyperkv: the backup of %s has failed: %v\n", second(began.UnixMilli()), err)
		}
	}
}
