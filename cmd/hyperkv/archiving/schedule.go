package archiving

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"hyperkv/cmd/hyperkv/datatools"
	"hyperkv/persist/archive"
)

// A Schedule says how long it is from now to the next backup, when the last began at a time; that
// is zero before the first.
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

// Cron is a backup at the times of a line of a crontab, in this machine's zone.
func Cron(line string) (Schedule, error) {
	if strings.Contains(line, "=") {
		return nil, fmt.Errorf("--cron %q: set the zone by the variable TZ", line)
	}
	if strings.EqualFold(strings.TrimSpace(line), "@reboot") { // once, when the command starts
		return Every(math.MaxInt64), nil
	}
	times, err := parseCron(line)
	if err != nil {
		return nil, fmt.Errorf("--cron %q: %w", line, err)
	}
	if times.Next(time.Now()).IsZero() {
		return nil, fmt.Errorf("--cron %q names a day that never comes", line)
	}
	return func(time.Time) time.Duration { return time.Until(times.Next(time.Now())) }, nil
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
	for last := (time.Time{}); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(schedule(last)):
		}
		last = time.Now()
		err := p.Backup(ctx, o)
		p.Meter.Rest()
		if err == nil || errors.Is(err, datatools.ErrPartial) {
			o.Full = false
		} else if ctx.Err() == nil {
			fmt.Fprintf(complaints, "hyperkv: the backup of %s has failed: %v\n", second(last.UnixMilli()), err)
		}
	}
}
