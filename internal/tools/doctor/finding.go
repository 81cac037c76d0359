package doctor

import (
	"fmt"
	"strings"

	"hyperkv/internal/quantity"
)

// A Level is how much a finding weighs. They are in that order.
type Level int

const (
	Skipped Level = iota // it could not be looked at, or does not apply
	OK
	Note    // may be meant
	Warning // will hurt
	Problem // hurts now
)

var levelNames = [...]string{"skipped", "ok", "note", "warning", "problem"}

func (l Level) String() string { return levelNames[l] }

// MarshalText is for JSON.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// A Finding is one thing that a check has seen. From Note on it has advice.
type Finding struct {
	Check string `json:"check"`
	Level Level  `json:"level"`
	// Node is which one of a cluster it is about.
	Node   string `json:"node,omitempty"`
	Text   string `json:"text"`
	Advice string `json:"advice,omitempty"`
	// Details may name keys, clients and users.
	Details []string `json:"details,omitempty"`
}

// detailsMax bounds the details of a finding; the others are counted.
const detailsMax = 10

// advise says what to do.
func (f *Finding) advise(format string, args ...any) *Finding {
	f.Advice = fmt.Sprintf(format, args...)
	return f
}

// show sets the details.
func (f *Finding) show(details ...string) *Finding {
	if more := len(details) - detailsMax; more > 0 {
		details = append(details[:detailsMax:detailsMax], fmt.Sprintf("and %d more", more))
	}
	f.Details = details
	return f
}

// because shows an error.
func (f *Finding) because(err error) *Finding { return f.show(fmt.Sprintf("%.300s", err.Error())) }

// findings are those of one check of one server. Owned by the goroutine of that check.
type findings struct{ all []*Finding }

func (f *findings) add(level Level, format string, args ...any) *Finding {
	found := &Finding{Level: level, Text: fmt.Sprintf(format, args...)}
	f.all = append(f.all, found)
	return found
}

// otherwise says what was seen, if nothing else was found.
func (f *findings) otherwise(format string, args ...any) {
	if len(f.all) == 0 {
		f.add(OK, format, args...)
	}
}

// sentence makes one of a clause.
func sentence(clause string) string { return strings.ToUpper(clause[:1]) + clause[1:] + "." }

func count[N int | int64](n N, noun string) string { return quantity.Of(uint64(max(n, 0)), noun) }

// andPeers ends a list with those that were compared too, if any were.
func andPeers(n int) string {
	if n == 0 {
		return ""
	}
	return " and " + count(n, "peer")
}
