package streams_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/streams"
	"hyperkv/internal/familykit"
)

// progress is what XINFO GROUPS says of the only group of s; -1 is null.
func progress(c *familykit.Client) (read, lag int64) {
	fields := c.Must("XINFO", "GROUPS", "s").Elems[0].Elems
	number := func(i int) int64 {
		if fields[i].Null {
			return -1
		}
		return fields[i].Int
	}
	return number(9), number(11)
}

// The lag is how many entries the group has yet to read, or is not told, whatever was trimmed and
// deleted before, and whoever has stored the group meanwhile. The model counts them.
func TestLagIsCounted(t *testing.T) {
	c := familykit.NewHandlers(t, familykit.Options{}, streams.Family, keys.Family).Client(t)
	random := rand.New(rand.NewPCG(10, 10))
	answers, known := 0, 0
	for sequence := range 800 {
		c.Must("DEL", "s")
		c.Must("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM")
		var entries []int
		next, last := 1, 0
		story := ""
		do := func(args ...string) int64 {
			story += fmt.Sprintln(args)
			return c.Must(args...).Int
		}
		for range 5 + random.IntN(30) {
			switch random.IntN(10) {
			case 0, 1, 2, 3:
				do("XADD", "s", strconv.Itoa(next)+"-0", "n", "1")
				entries = append(entries, next)
				next++
			case 4, 5, 6:
				count := 1 + random.IntN(3)
				do("XREADGROUP", "GROUP", "g", "c", "COUNT", strconv.Itoa(count), "STREAMS", "s", ">")
				for _, id := range entries {
					if id > last && count > 0 {
						last = id
						count--
					}
				}
			case 7:
				n := random.IntN(5)
				do("XTRIM", "s", "MAXLEN", strconv.Itoa(n))
				entries = entries[max(len(entries)-n, 0):]
			case 8:
				id := 1 + random.IntN(next)
				if do("XDEL", "s", strconv.Itoa(id)+"-0") == 1 {
					entries = slices.DeleteFunc(slices.Clone(entries), func(e int) bool { return e == id })
				}
			case 9:
				story += "DUMP, DEL, RESTORE\n"
				payload := c.Must("DUMP", "s").Text()
				c.Must("DEL", "s")
				c.Must("RESTORE", "s", "0", payload)
			}
			want := int64(0)
			for _, id := range entries {
				if id > last {
					want++
				}
			}
			answers++
			if _, lag := progress(c); lag >= 0 {
				if known++; lag != want {
					t.Fatalf("sequence %d: the lag is %d, want %d after\n%s", sequence, lag, want, story)
				}
			}
		}
	}
	if known < answers*4/5 {
		t.Errorf("only %d of %d answers told the lag", known, answers)
	}
}

// A group whose count of entries read was stored by somebody who counts wrongly comes right.
func TestWrongCountComesRight(t *testing.T) {
	c := familykit.NewHandlers(t, familykit.Options{}, streams.Family, keys.Family).Client(t)
	for i := range 5 {
		c.Must("XADD", "s", strconv.Itoa(i+1)+"-0", "n", "1")
	}
	c.Must("XGROUP", "CREATE", "s", "g", "0")
	c.Must("XTRIM", "s", "MAXLEN", "2")
	// A call without a session is what a log or a primary repeats.
	c.Must("XGROUP", "SETID", "s", "g", "4-0", "ENTRIESREAD", "2")
	if read, lag := progress(c); read != 4 || lag != 1 {
		t.Errorf("repeated: %d read, %d to go", read, lag)
	}

	// The same as Redis 7.0.15 has dumped it, by which the lag is 3.
	const payload = "\x13\x01\x10\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\xc33@D\x0fD\x00\x00\x00\x1e\x00\x02\x01\x03\x01\x01\x01\x81n\x02\x00 \b\x00\x00 \x01\x02\x01\x01\x04 \t\x00\x01\xe0\x00\t\x00\x02\xa0\t@(\x80\x1d\x00\x02 !`\t\x01\x01\xff\x02\x05\x00\x04\x00\x00\x00\x05\x01\x01g\x04\x00\x02\x00\x00\n\x00\x93\x10\xe0\xf6\x8b\xee\x812"
	c.Must("RESTORE", "s", "0", payload, "REPLACE")
	if read, lag := progress(c); read != 4 || lag != 1 {
		t.Errorf("restored: %d read, %d to go", read, lag)
	}
}
