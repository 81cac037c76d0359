package archiving

import (
	"time"

	"github.com/robfig/cron/v3"
)

// A wallSchedule is a crontab's times on the wall clock of a zone, whose offset may change. Immutable.
type wallSchedule struct {
	// spec is in UTC, and is asked with readings of the wall clock as if they were times in UTC.
	spec *cron.SpecSchedule
	zone *time.Location
	// fixed says that each reading is due exactly once, as in cron: a skipped reading when the clock jumps, and a repeated
	// reading the first time. Otherwise the schedule is due whenever the clock shows a reading.
	fixed bool
}

// allHours is the set of hours of a schedule that runs around the clock.
const allHours = 1<<24 - 1

// onWallClock places a schedule in a zone. One that runs in every hour, or at the minutes * or */N, is not fixed.
func onWallClock(times cron.Schedule, zone *time.Location, starredMinute bool) cron.Schedule {
	spec, is := times.(*cron.SpecSchedule)
	if !is { // @every
		return times
	}
	spec.Location = time.UTC
	return wallSchedule{spec, zone, spec.Hour&allHours != allHours && !starredMinute}
}

// Next implements cron.Schedule. It goes through the periods in which the zone has one offset.
func (s wallSchedule) Next(after time.Time) time.Time {
	for from := after.Truncate(time.Second).Add(time.Second).In(s.zone); ; {
		start, end := from.ZoneBounds()
		if !end.IsZero() && !end.After(from) { // package time ends the period of a rule a day early in leap years
			end = from.Add(time.Hour)
		}
		first := reading(from)
		if s.fixed && !start.IsZero() {
			unchanged := reading(start.Add(-time.Second)).Add(time.Second) // at start, had the clock not been changed
			if from.Equal(start) || unchanged.After(first) {
				first = unchanged
			}
		}
		due := s.spec.Next(first.Add(-time.Second))
		if due.IsZero() {
			return due
		}
		if at := from.Add(max(due.Sub(reading(from)), 0)); end.IsZero() || at.Before(end) {
			return at
		}
		from = end
	}
}

// reading is what the wall clock shows at a time, as a time in UTC.
func reading(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}
