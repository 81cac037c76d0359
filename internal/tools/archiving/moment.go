package archiving

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/persist/archive"
)

// ParseTime reads what --at takes. Without an offset it is a time of the machine's zone.
func ParseTime(text string, zone *time.Location) (time.Time, error) {
	t, err := parseTime(text, zone)
	if err == nil && t.Unix() < 0 {
		return t, fmt.Errorf("%q is before 1970", text)
	}
	if err == nil && t.Nanosecond() != 0 {
		return t, fmt.Errorf("%q has a fraction: backups know whole seconds", text)
	}
	return t, err
}

// ParseLocalTime is ParseTime in the LocalZone. A TZ that cannot be read refuses only a time that depends on it.
func ParseLocalTime(text string) (time.Time, error) {
	zone, unknown := LocalZone()
	if unknown == nil {
		return ParseTime(text, zone)
	}
	t, err := ParseTime(text, time.UTC)
	if elsewhere, _ := ParseTime(text, time.FixedZone("", 3600)); err == nil && !t.Equal(elsewhere) {
		return t, unknown
	}
	return t, err
}

func parseTime(text string, zone *time.Location) (time.Time, error) {
	if digits, is := strings.CutPrefix(text, "@"); is {
		if seconds, err := strconv.ParseInt(digits, 10, 40); err == nil {
			return time.Unix(seconds, 0), nil
		}
	}
	withT := strings.Replace(text, " ", "T", 1)
	if t, err := time.Parse(time.RFC3339, withT); err == nil {
		return t, nil
	}
	const layout = "2006-01-02T15:04:05"
	t, err := time.ParseInLocation(layout, withT, zone)
	if err != nil {
		return t, fmt.Errorf("%q is no time: write 2026-03-02T09:00:00Z, 2026-03-02T10:00:00+01:00, \"2026-03-02 10:00:00\" in this machine's zone, or @SECONDS since 1970", text)
	}
	shown := t.Format(layout)
	twice := slices.ContainsFunc([]time.Duration{-time.Hour, -time.Hour / 2, time.Hour / 2, time.Hour}, func(d time.Duration) bool {
		return t.Add(d).Format(layout) == shown
	})
	if twice || !strings.HasPrefix(withT, shown) {
		return t, fmt.Errorf("%q is not one time in this machine's zone, which changes there: add the offset, as in %s", text, t.Format(time.RFC3339))
	}
	return t, nil
}

// A Choice says what is restored.
type Choice struct {
	At     time.Time // a whole second; zero for the last that there is
	Backup int       // the number of a chain; 0 for any
}

// chainsOf are the chains that it allows; there is at least one.
func (c Choice) chainsOf(a *archive.Archive, listCommand string) ([]archive.Chain, error) {
	if len(a.Chains) == 0 {
		return nil, fmt.Errorf("no backup has been completed in %s", a)
	}
	if c.Backup == 0 {
		return a.Chains, nil
	}
	i := slices.IndexFunc(a.Chains, func(chain archive.Chain) bool { return chain.Number == c.Backup })
	if i < 0 {
		return nil, fmt.Errorf(`there is no backup %d in %s: "%s" shows those there are`, c.Backup, a, listCommand)
	}
	return a.Chains[i : i+1], nil
}

// chainAt is the chain that has the first moment of the second that begins at a time.
func chainAt(chains []archive.Chain, millis int64) (*archive.Chain, error) {
	var best *archive.Chain
	var bestRange archive.Range
	var before, behind int64 // the nearest times that there are
	for i := range chains {
		c := &chains[i]
		for _, r := range c.Ranges {
			switch {
			case r.ToMillis < millis:
				before = max(before, r.ToMillis)
			case r.FromMillis >= millis+1000:
				if behind == 0 || r.FromMillis < behind {
					behind = r.FromMillis
				}
			case best != nil && best.History != c.History && r.FromMillis < bestRange.ToMillis:
				return nil, fmt.Errorf("backups %d and %d both have %s, with different data, because a clock has gone back or they are of different servers: choose with --backup",
					best.Number, c.Number, second(millis))
			case best == nil || r.FromMillis <= millis: // of two that have it, the later has less log
				best, bestRange = c, r
			}
		}
	}
	if best != nil {
		return best, nil
	}
	text := "no backup has " + second(millis)
	if before != 0 {
		text += "; the last second before it is " + second(before)
	}
	if behind != 0 {
		text += "; the first second after it is " + second(behind)
	}
	return nil, errors.New(text)
}

// changeAt is where the logs were at the first moment that a chain has of the second that begins at
// a time, and how many entries reach there. It is the zero change if that is the moment of the full backup.
func changeAt(entries []archive.Entry, millis int64) (last change, count int, err error) {
	count = 1
	for i := range entries {
		a, err := aboutOf(&entries[i])
		if err != nil {
			return last, 0, err
		}
		for _, c := range a.Changes {
			if c.BeforeMillis >= millis {
				return last, count, nil
			}
			last, count = c, i+1
		}
	}
	return last, count, nil
}
