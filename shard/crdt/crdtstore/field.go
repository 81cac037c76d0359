package crdtstore

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"hyperkv/shard/crdt"
)

// A field is one field of a key's hash, with its state still encoded.
type field struct {
	name    string
	site    int
	lineage string
	writers []string // ascending
	state   string
}

var (
	fieldName  = regexp.MustCompile(`^crdt:([0-9]{1,3}):([0-9a-f]{16}):[0-9a-f]{16}$`)
	writerName = regexp.MustCompile(`^[0-9]{3}-[0-9a-f]{16}-[0-9a-f]{12}$`)
)

func parseField(name, content, typeName string) (field, error) {
	parts := fieldName.FindStringSubmatch(name)
	if parts == nil {
		return field{}, fmt.Errorf("%w: the hash has the field %.60q", ErrWrongType, name)
	}
	if strings.HasPrefix(content, "json ") {
		return field{}, fmt.Errorf("%w: a CRDT of the Python package", ErrWrongType)
	}
	rest, isGo := strings.CutPrefix(content, "go ")
	quoted, err := strconv.QuotedPrefix(rest)
	if !isGo || err != nil {
		return field{}, &DamagedError{name, errors.New("unknown format")}
	}
	if stored, _ := strconv.Unquote(quoted); stored != typeName {
		return field{}, fmt.Errorf("%w: %.60q in field %s, not %q", ErrWrongType, stored, name, typeName)
	}
	f := field{name: name, lineage: parts[2]}
	f.site, _ = strconv.Atoi(parts[1])
	list, state, _ := strings.Cut(strings.TrimPrefix(rest[len(quoted):], " "), " ")
	f.writers, f.state = strings.SplitN(list, ",", writersMax), state
	for i, writer := range f.writers {
		if !writerName.MatchString(writer) || i > 0 && writer <= f.writers[i-1] {
			return field{}, &DamagedError{name, errors.New("malformed list of writers")}
		}
	}
	return f, nil
}

func fieldContent(typeName string, writers []string, state []byte) string {
	return "go " + strconv.QuoteToASCII(typeName) + " " + strings.Join(writers, ",") + " " + string(state)
}

func randomToken() string {
	var token [8]byte
	_, _ = rand.Read(token[:]) // never fails
	return hex.EncodeToString(token[:])
}

// writersOf lists the writers of all fields in ascending order.
func writersOf(fields []field) (writers []string) {
	for _, f := range fields {
		writers = append(writers, f.writers...)
	}
	slices.Sort(writers)
	return slices.Compact(writers)
}

// siteOf is the number of a writer in an ascending list that has the writer.
func siteOf(writers []string, writer string) crdt.Site {
	at, _ := slices.BinarySearch(writers, writer)
	return crdt.Site(at + 1)
}

// writersMax is how many numbers a crdt.Site has. Past it, a key is refused with ErrTooManyWriters.
const writersMax = math.MaxUint16

// writerID is the ID under which one run of a server changes one lineage. No other run may use the ID: that run may have been restored
// from a backup, and would give out dots again that other sites have. IDs begin with the site_id, so the lower site wins a tie, as in
// package crdt.
func writerID(site int, lineage, runID string) string {
	digest := sha256.Sum256([]byte(runID))
	return fmt.Sprintf("%03d-%s-%x", site, lineage, digest[:6])
}
