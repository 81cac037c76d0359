package migrate

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"hyperkv/internal/fingerprint"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
)

// Without Replace, a key that the server has already is a conflict unless its value and TTL are those of the source. The goroutine
// that reads replies notes such a key. The sender then adds DUMP and PEXPIRETIME to the pipeline, before it leaves the database.

// An existing is what the source has for a key that the server has already. Immutable.
type existing struct {
	name      []byte
	deadline  int64
	sum       fingerprint.Sum
	nowMillis int64 // of the sum
}

// noteExisting has a key compared. Any goroutine may call it.
func (s *Server) noteExisting(name []byte, deadline int64, value rdb.Payload) {
	// A member that expires before the server has answered must be left out on both sides.
	x := &existing{name: slices.Clone(name), deadline: deadline, nowMillis: time.Now().Add(comparisonTakesMax).UnixMilli()}
	var err error
	if x.sum, err = fingerprint.Of(value, x.nowMillis); err != nil {
		s.fail(fmt.Errorf("the key %.64q: %w", name, err))
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.existing = append(s.existing, x)
}

// comparisonTakesMax is the time that is allowed between noteExisting and the server's DUMP, with the difference of the clocks.
const comparisonTakesMax = 5 * time.Second

// noteRefusedRestore is noteExisting for the key of a RESTORE that Key has encoded.
func (s *Server) noteRefusedRestore(command []byte) {
	var args [4][]byte // RESTORE key deadline payload
	_, rest, _ := bytes.Cut(command, []byte("\r\n"))
	for i := range args {
		header, body, _ := bytes.Cut(rest, []byte("\r\n"))
		length, _ := strconv.Atoi(string(header[1:]))
		args[i], rest = body[:length], body[length+2:]
	}
	deadline, _ := resp.ParseInt(args[2])
	value, err := rdb.OpenPayload(args[3])
	if err != nil {
		s.fail(fmt.Errorf("the key %.64q: %w", args[1], err))
		return
	}
	s.noteExisting(args[1], deadline, value)
}

// compareExisting sends the commands that compare the noted keys, and reports whether there were any.
func (s *Server) compareExisting() (sent bool, err error) {
	s.mu.Lock()
	all := s.existing
	s.existing = nil
	s.mu.Unlock()
	for _, x := range all {
		value, ttl := aboutKey(x.name), aboutKey(x.name)
		value.command, value.identical = encode([]byte("DUMP"), x.name), x.hasValue
		ttl.command, ttl.identical = encode([]byte("PEXPIRETIME"), x.name), x.hasDeadline
		if err := cmp.Or(s.enqueue(value, value.command), s.enqueue(ttl, ttl.command)); err != nil {
			return true, err
		}
	}
	return len(all) > 0, nil
}

// mayBeGone reports whether the key, or all its members, may have expired since noteExisting.
func (x *existing) mayBeGone() bool {
	return x.deadline != 0 && x.deadline <= x.nowMillis || x.sum == fingerprint.Sum{}
}

func (x *existing) hasValue(dump resp.Value) bool {
	if dump.Null {
		return x.mayBeGone()
	}
	value, err := rdb.OpenPayload(dump.Str)
	if err != nil {
		return false
	}
	sum, err := fingerprint.Of(value, x.nowMillis)
	return err == nil && sum == x.sum
}

func (x *existing) hasDeadline(expireTime resp.Value) bool {
	const noTTL, noKey = -1, -2
	return expireTime.Int == cmp.Or(x.deadline, noTTL) || expireTime.Int == noKey && x.mayBeGone()
}

// judgeComparison looks at the reply to a command of compareExisting.
func (s *Server) judgeComparison(p pending, v resp.Value) {
	switch err := v.Err(); {
	case err != nil && passing(err):
		s.refused(p, err)
	case err != nil:
		s.refused(p, fmt.Errorf("%w The key cannot be compared: %v", resp.ErrBusyKey, err))
	case !p.identical(v):
		s.refused(p, fmt.Errorf("%w The key has another value or TTL", resp.ErrBusyKey))
	}
}

// loadLibrary returns the server's refusal, or an error of the connection. A library that the server has with the same source is no refusal.
func (s *Server) loadLibrary(source []byte, replace bool) (refusal, err error) {
	v, err := s.ask(loadingLibrary(source, replace)...)
	if refusal = v.Err(); err != nil || refusal == nil || !libraryExists(refusal) {
		return refusal, err
	}
	name, _ := rdb.FunctionName(source)
	v, err = s.ask([]byte("FUNCTION"), []byte("LIST"), []byte("LIBRARYNAME"), []byte(name), []byte("WITHCODE"))
	for _, library := range v.Elems {
		if slices.ContainsFunc(library.Elems, func(field resp.Value) bool { return bytes.Equal(field.Str, source) }) {
			return nil, err
		}
	}
	return refusal, err
}
