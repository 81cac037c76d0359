package archiving

import (
	"context"
	"strings"
	"testing"
	"time"
)

func TestCronWhenTheClocksChange(t *testing.T) {
	f := func(tz, line, from, want string) {
		t.Helper()
		zone, err := parseZone(tz)
		if err != nil {
			t.Fatal(err)
		}
		times, err := parseCron(line, zone)
		at, failed := time.Parse("2006-01-02 15:04-07:00", from)
		if err != nil || failed != nil {
			t.Fatal(err, failed)
		}
		var have []string
		for range 3 {
			at = times.Next(at)
			have = append(have, at.In(zone).Format("2 15:04-07"))
		}
		if text := strings.Join(have, ", "); text != want {
			t.Errorf("%s, %q after %s: %s, want %s", tz, line, from, text, want)
		}
	}
	for _, tz := range []string{"Europe/Berlin", ":Europe/Berlin", "/nowhere/zoneinfo/Europe/Berlin", "CET-1CEST,M3.5.0,M10.5.0/3"} {
		const spring, autumn = "2027-03-28 01:10+01:00", "2027-10-31 01:50+02:00"
		f(tz, "30 2 * * *", spring, "28 03:00+02, 29 02:30+02, 30 02:30+02")
		f(tz, "0,30 2,3 * * *", spring, "28 03:00+02, 28 03:30+02, 29 02:00+02")
		f(tz, "30 2 28 3 *", "2026-06-01 00:00+02:00", "28 03:00+02, 28 02:30+02, 28 02:30+02")
		f(tz, "30 * * * *", spring, "28 01:30+01, 28 03:30+02, 28 04:30+02")
		f(tz, "30 2 * * *", autumn, "31 02:30+02, 1 02:30+01, 2 02:30+01")
		f(tz, "0 2 * * *", autumn, "31 02:00+02, 1 02:00+01, 2 02:00+01")
		f(tz, "0 3 * * *", autumn, "31 03:00+01, 1 03:00+01, 2 03:00+01")
		f(tz, "30 2 * * *", "2027-10-31 02:10+01:00", "1 02:30+01, 2 02:30+01, 3 02:30+01")
		f(tz, "@hourly", autumn, "31 02:00+02, 31 02:00+01, 31 03:00+01")
		f(tz, "*/30 2 * * *", autumn, "31 02:00+02, 31 02:30+02, 31 02:00+01")
		f(tz, "0 12 * * *", "2040-12-30 00:00+01:00", "30 12:00+01, 31 12:00+01, 1 12:00+01")
	}
	f("America/Santiago", "@daily", "2026-09-05 12:00-04:00", "6 01:00-03, 7 00:00-03, 8 00:00-03")
	f("America/Havana", "@daily", "2026-10-31 12:00-04:00", "1 00:00-04, 2 00:00-05, 3 00:00-05")
	f("Australia/Lord_Howe", "15 2 * * *", "2026-10-03 12:00+10:30", "4 02:30+11, 5 02:15+11, 6 02:15+11")
	f("PKT-5", "0 3 * * *", "2027-01-01 00:00+00:00", "2 03:00+05, 3 03:00+05, 4 03:00+05")
	f("<-03>3", "0 3 * * *", "2027-01-01 00:00+00:00", "1 03:00-03, 2 03:00-03, 3 03:00-03")
	f("", "0 3 * * *", "2027-01-01 00:00+00:00", "1 03:00+00, 2 03:00+00, 3 03:00+00")
}

func TestUnknownZoneIsRefused(t *testing.T) {
	for _, tz := range []string{"Europe/Berlim", "Berlin", "Local", "/nowhere", "/", "/dev/zero", "+02:00", "Etc/GMT+99", "CET-1CEST,M13.5.0,M10.5.0", "CET-1CEST,M3.5.0", `"UTC"`} {
		t.Setenv("TZ", tz)
		if _, err := Cron("0 3 * * *"); err == nil || !strings.Contains(err.Error(), "TZ=") {
			t.Errorf("%s: --cron: %v", tz, err)
		}
		for text, local := range map[string]bool{"2026-03-02 10:00:00": true, "2026-03-02T10:00:00Z": false, "@1772442042": false} {
			if _, err := ParseLocalTime(text); (err != nil) != local {
				t.Errorf("%s: --at %s: %v", tz, text, err)
			}
		}
	}
}

func TestCronWhenTheSystemClockIsSet(t *testing.T) {
	times, err := parseCron("0 3 * * *", time.UTC)
	if err != nil {
		t.Fatal(err)
	}
	now, last := time.Date(2027, 1, 1, 2, 0, 0, 0, time.UTC), time.Time{}
	schedule := atTimes(times.Next, func() time.Time { return now })
	f := func(step, want time.Duration) {
		t.Helper()
		now = now.Add(step)
		if wait := max(schedule(last), 0); wait != want {
			t.Errorf("at %v: wait %v, want %v", now, wait, want)
		} else if wait == 0 {
			last = now
		}
	}
	f(0, time.Hour)
	f(time.Hour, 0)
	f(-time.Minute, 24*time.Hour+time.Minute) // back over the time: no second backup
	f(50*time.Hour+time.Minute, 0)            // a suspend: one backup
	f(0, 22*time.Hour)
	f(-30*24*time.Hour, 22*time.Hour) // the clock was wrong
}

// A program's own Schedule may answer the same wait each time that it is asked.
func TestConstantScheduleComesDue(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	asked := 0
	Schedule(func(time.Time) time.Duration {
		if asked++; asked > 2 {
			cancel()
		}
		return time.Millisecond
	}).wait(ctx, time.Time{})
	if asked != 2 {
		t.Errorf("the schedule was asked %d times, want 2", asked)
	}
}
