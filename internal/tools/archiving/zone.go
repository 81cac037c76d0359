package archiving

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"
	_ "time/tzdata" // the image has no zone files
)

// LocalZone returns the zone that the variable TZ names, or the machine's. time.Local silently is UTC when Go cannot
// read TZ, as for every rule in the form of POSIX.
func LocalZone() (*time.Location, error) {
	if text, set := os.LookupEnv("TZ"); set {
		return parseZone(text)
	}
	return time.Local, nil
}

// zoneFileBytesMax bounds a zone file. A longer file is none.
const zoneFileBytesMax = 1 << 20

// parseZone reads a value of TZ as the C library does: a name, the path of a zone file, or a rule.
func parseZone(text string) (*time.Location, error) {
	name := strings.TrimPrefix(text, ":")
	if strings.HasPrefix(name, "/") {
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && info.Size() <= zoneFileBytesMax {
			data, _ := os.ReadFile(name) // no data is no zone
			if zone, err := time.LoadLocationFromTZData(name, data); err == nil {
				return zone, nil
			}
		}
		if _, name, _ = strings.Cut(name, "/zoneinfo/"); name == "" { // the host's path, in the image
			return nil, fmt.Errorf("TZ=%q names no zone file that can be read", text)
		}
	}
	if zone, err := time.LoadLocation(name); err == nil && name != "Local" {
		return zone, nil
	}
	if zone := zoneOfRule(name); zone != nil {
		return zone, nil
	}
	return nil, fmt.Errorf("TZ=%q is no known time zone: write a name such as Europe/Berlin, or a rule such as CET-1CEST,M3.5.0,M10.5.0/3", text)
}

// rulePattern is the syntax of a rule in POSIX. Package time checks the numbers, but takes anything for a zone's name.
var rulePattern = func() *regexp.Regexp {
	const name, offset = `([A-Za-z]{3,}|<[A-Za-z0-9+-]{3,}>)`, `[+-]?([01]?\d|2[0-4])(:\d\d?){0,2}`
	return regexp.MustCompile(`^` + name + offset + `(` + name + `(` + offset + `)?((,[JM0-9.]+(/[0-9:+-]+)?){2})?)?$`)
}()

// zoneOfRule returns nil for what is no rule. Package time reads a rule only at the end of a zone file (RFC 8536), so
// this makes a file without transitions. Its one zone, named "?", applies if package time rejects the rule.
func zoneOfRule(rule string) *time.Location {
	const (
		header = "TZif2" + "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00" +
			"\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00" + // no indicators, leap seconds or transitions
			"\x00\x00\x00\x01" + "\x00\x00\x00\x02" // one zone, and two bytes of names
		data = "\x00\x00\x00\x00\x00\x00" + "?\x00"
	)
	zone, err := time.LoadLocationFromTZData(rule, []byte(header+data+header+data+"\n"+rule+"\n"))
	if err != nil || !rulePattern.MatchString(rule) {
		return nil
	}
	if name, _ := time.Now().In(zone).Zone(); name == "?" {
		return nil
	}
	return zone
}
