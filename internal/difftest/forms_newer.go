package difftest

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// newerForms are the forms that Redis 7.0 lacks, by the name of their family. Run adds them to the families. Steps does
// not, because its steps are also sent to Redis 7.0.
var newerForms = map[string][]string{
	Hashes.Name: {
		"2*HEXPIRE key seconds [NX|XX|GT|LT] fieldlist",
		"2*HPEXPIRE key millis fieldlist [NX|XX|GT|LT]",
		"HEXPIREAT key unix [NX|XX|GT|LT] fieldlist [NX|XX|GT|LT]",
		"HPEXPIREAT key unixmillis (fieldlist|NX|XX|GT|LT|word)...",
		"2*(HTTL|HPTTL|HEXPIRETIME|HPEXPIRETIME) key fieldlist",
		"HPERSIST key fieldlist",
		"HGETDEL key fieldlist",
		"HGETEX key [EX seconds|PX millis|PERSIST] fieldlist [EXAT unix|PXAT unixmillis|PERSIST]",
		"HGETEX key (fieldlist|EX seconds|PERSIST|word)...",
		"2*HSETEX key [FNX|FXX] [EX seconds|PX millis|EXAT unix|PXAT unixmillis|KEEPTTL] pairlist",
		"2*HSETEX key pairlist [EX seconds|PXAT unixmillis|KEEPTTL] [FNX|FXX]",
		"HSETEX key (pairlist|FNX|FXX|EX seconds|KEEPTTL|word)...",
	},
	ZSets.Name: {
		"2*(ZUNIONSTORE|ZINTERSTORE) key 2 key key [WEIGHTS score score] AGGREGATE COUNT",
		"2*(ZUNION|ZINTER) 3 key key key AGGREGATE COUNT [WEIGHTS score score score] [WITHSCORES]",
	},
	Streams.Name: {
		"4*XNACK stream group (SILENT|FAIL|FATAL) (IDS 1 streamid|IDS 2 streamid streamid) [RETRYCOUNT number] [FORCE]",
		"XNACK stream group (FAIL|word) (IDS small streamid|RETRYCOUNT number|FORCE|word)...",
		"4*XREADGROUP GROUP group consumer [COUNT count] CLAIM (100000000|100000000|-1|X) [NOACK] STREAMS stream (>|>|streamid)",
		"2*XADD future " + futureMillis + "-* F value",
		"4*XADD future NOMKSTREAM [MAXLEN small] IDMP consumer small * F value",
		"2*XADD future NOMKSTREAM IDMPAUTO consumer * (F small|G small)...",
		"XCFGSET future [IDMP-DURATION (1000|86400|86401|0)] [IDMP-MAXSIZE (small|10001)]",
		"XIDMPRECORD future consumer small (" + futureMillis + "-0|" + futureMillis + "-1|word)",
		"XINFO STREAM future",
	},
}

// An idempotent XADD needs the ID *, which the clock decides unless the stream's last ID lies in the future.
// futureStream is a key whose IDs all begin with futureMillis.
const (
	futureStream = "stream:future"
	futureMillis = "9000000000000"
)

// fieldLists writes out the lists of fields, whose counts have to match.
var fieldLists = strings.NewReplacer(
	"fieldlist", "FIELDS (1 field|2 field field|3 field field field)",
	"pairlist", "FIELDS (1 field value|2 field value field value)",
)

// withNewerForms returns a copy of families that has newerForms too.
func withNewerForms(families []Family) []Family {
	families = slices.Clone(families)
	for i := range families {
		f := &families[i]
		f.Forms = slices.Clone(f.Forms)
		for _, text := range newerForms[f.Name] {
			f.Forms = append(f.Forms, fieldLists.Replace(text))
		}
	}
	return families
}

// clockDecidesID reports whether an XADD may get an ID from the clock, or may give futureStream an ID that is not in the future.
func clockDecidesID(args []string) bool {
	switch {
	case len(args) < 3 || args[1] != futureStream:
		return slices.Contains(args, "*")
	case strings.EqualFold(args[2], "NOMKSTREAM"):
		return false
	}
	return !strings.HasPrefix(args[2], futureMillis)
}

// claimsByClock reports whether an XREADGROUP may claim entries that were delivered during the episode. Their order
// depends on the millisecond of each delivery.
func claimsByClock(args []string) bool {
	for i, arg := range args[:len(args)-1] {
		if millis, err := strconv.ParseInt(args[i+1], 10, 64); err == nil && strings.EqualFold(arg, "CLAIM") {
			if millis >= 0 && millis <= nearMax.Milliseconds() {
				return true
			}
		}
	}
	return false
}

// fieldExpiryMillisMax is the latest expiry time that Redis takes for a field.
const fieldExpiryMillisMax = 1<<46 - 1

// fieldTimeForms are the commands and options that take a field's expiry time.
var fieldTimeForms = map[string]struct {
	unit     time.Duration
	absolute bool
}{
	"HEXPIRE": {time.Second, false}, "HPEXPIRE": {time.Millisecond, false},
	"HEXPIREAT": {time.Second, true}, "HPEXPIREAT": {time.Millisecond, true},
	"EX": {time.Second, false}, "PX": {time.Millisecond, false},
	"EXAT": {time.Second, true}, "PXAT": {time.Millisecond, true},
}

// fieldTimesComparable reports whether both servers treat a command's expiry times of fields alike. No field may expire
// during an episode, because Redis counts an expired field until its next expiry cycle. No time may lie beyond
// fieldExpiryMillisMax, which HyperKV stores as that limit and Redis refuses.
func fieldTimesComparable(args []string, base int64) bool {
	for i, arg := range args {
		form, ok := fieldTimeForms[strings.ToUpper(arg)]
		at := max(i+1, 2) // a command's time follows its key
		if !ok || at >= len(args) {
			continue
		}
		if wait, ok := fuseOf(args[at], form.unit, form.absolute, base); !ok || wait > 0 {
			return false
		}
		limit := fieldExpiryMillisMax/1000 - base - int64(nearMax.Seconds())
		if n, err := strconv.ParseInt(args[at], 10, 64); err == nil && n/int64(time.Second/form.unit) > limit {
			return false
		}
	}
	return true
}
