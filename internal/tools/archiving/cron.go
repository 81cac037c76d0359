package archiving

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// A cronField is one of the five fields of a crontab's line.
type cronField struct {
	name      string
	low, high int
	words     []string // for low and the numbers after it
}

const (
	dayOfMonthField, dayOfWeekField = 2, 4
	// cronStar is the bit by which the library knows that a field of days does not restrict.
	cronStar = 1 << 63
)

var cronFields = [...]cronField{
	{name: "minute", high: 59},
	{name: "hour", high: 23},
	{name: "day of the month", low: 1, high: 31},
	{name: "month", low: 1, high: 12, words: strings.Fields("january february march april may june july august september october november december")},
	{name: "day of the week", high: 6, words: strings.Fields("sunday monday tuesday wednesday thursday friday saturday")},
}

// parseCron reads the times of a crontab's line. The library finds the next time; its own parser lacks
// parts of crontab's syntax, and combines the two fields of days differently when one is like */2.
func parseCron(line string, zone *time.Location) (cron.Schedule, error) {
	line = strings.ToLower(strings.TrimSpace(line))
	if strings.HasPrefix(line, "@") {
		times, err := cron.ParseStandard(line)
		return onWallClock(times, zone, false), err
	}
	texts := strings.Fields(line)
	if len(texts) != len(cronFields) {
		return nil, fmt.Errorf("want 5 fields (minute, hour, day of the month, month, day of the week), not %d", len(texts))
	}
	var sets [len(cronFields)]uint64
	for i, f := range cronFields {
		for item := range strings.SplitSeq(texts[i], ",") {
			set, err := f.parse(item, i == dayOfWeekField)
			if err != nil {
				return nil, fmt.Errorf("the %s %q: %w", f.name, item, err)
			}
			sets[i] |= set
		}
		// A day has to fit both fields of days if one of them begins with a star, and otherwise either.
		if (i == dayOfMonthField || i == dayOfWeekField) && strings.ContainsAny(texts[i][:1], "*?") {
			sets[i] |= cronStar
		}
	}
	spec := &cron.SpecSchedule{Second: 1, Minute: sets[0], Hour: sets[1], Dom: sets[2], Month: sets[3], Dow: sets[4]}
	return onWallClock(spec, zone, texts[0][0] == '*'), nil
}

// parse returns the numbers of one item of a list as bits: *, 5, 1-5 or a random one of 1~5, each with an optional /STEP.
func (f cronField) parse(item string, weekdays bool) (set uint64, err error) {
	span, stepText, stepped := strings.Cut(item, "/")
	step := 1
	if stepped {
		if step, err = strconv.Atoi(stepText); err != nil || step < 1 {
			return 0, errors.New("the step is a number from 1 on")
		}
		step = min(step, f.high+2) // any longer step leaves the first number alone too
	}
	most := f.high
	if weekdays {
		most++ // Sunday is 0 or 7
	}
	first, last, random := f.low, f.high, strings.Contains(span, "~")
	switch from, to, isRange := strings.Cut(strings.Replace(span, "~", "-", 1), "-"); {
	case span == "*" || span == "?":
	case isRange:
		if random {
			from, to = cmp.Or(from, strconv.Itoa(first)), cmp.Or(to, strconv.Itoa(last))
		}
		if first, err = f.number(from, most); err == nil {
			last, err = f.number(to, most)
		}
		if weekdays && last == 0 && first > 0 { // fri-sun
			last = most
		}
	default:
		if first, err = f.number(span, most); !stepped || first > last {
			last = first
		}
	}
	switch {
	case err != nil:
		return 0, err
	case first > last:
		return 0, fmt.Errorf("a range goes upwards: write %d-%d,%d-%d", first, f.high, f.low, last)
	case random && stepped:
		first += rand.IntN(min(step, last-first+1))
	case random:
		first += rand.IntN(last - first + 1)
		last = first
	}
	for n := first; n <= last; n += step {
		set |= 1 << (n % (f.high + 1))
	}
	return set, nil
}

// number reads a number, or a name of at least three letters.
func (f cronField) number(text string, most int) (int, error) {
	if i := slices.IndexFunc(f.words, func(word string) bool { return len(text) >= 3 && strings.HasPrefix(word, text) }); i >= 0 {
		return f.low + i, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < f.low || n > most {
		return 0, fmt.Errorf("want a number from %d to %d", f.low, most)
	}
	return n, nil
}
