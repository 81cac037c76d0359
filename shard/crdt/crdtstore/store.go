package crdtstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/backoff"
	"hyperkv/shard/crdt"
)

// Why a key cannot be read or written. The key has not changed then.
var (
	// ErrWrongType reports that the key holds something other than the Store's type.
	ErrWrongType = errors.New("the key holds another type")
	// ErrContention reports that other clients of the site have written the key first, in every attempt.
	ErrContention = errors.New("other clients have changed the key during each attempt")
	// ErrTooManyWriters reports that the key would need more than 65,535 writer IDs.
	ErrTooManyWriters = errors.New("the key has more than 65,535 writer IDs: delete it while all sites are connected")
)

// A DamagedError reports a field that cannot be decoded. After HDEL of the field, the key has what the other fields have.
type DamagedError struct {
	Field string
	Err   error
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("field %s cannot be decoded: %v", e.Field, e.Err)
}

func (e *DamagedError) Unwrap() error { return e.Err }

// A Store reads and writes values of one type at one site. Set its fields before the first use; it is then safe for
// concurrent use if its Client is.
type Store[V crdt.Value[V]] struct {
	// TTL, if it is above 0, is set by each Update. Otherwise a key keeps its TTL.
	TTL time.Duration
	// Attempts is how often Update tries its compare-and-set before it returns ErrContention.
	Attempts int
	// Now gives the stamps that decide between concurrent writes of a register.
	Now func() time.Time

	client   Client
	typeName string
}

const (
	defaultAttempts        = 100
	backoffMin, backoffMax = 2 * time.Millisecond, 250 * time.Millisecond
)

// New returns a Store. typeName is any name for V. It is stored with each value, and a Store with another name refuses
// the key.
func New[V crdt.Value[V]](client Client, typeName string) *Store[V] {
	return &Store[V]{Attempts: defaultAttempts, Now: time.Now, client: client, typeName: typeName}
}

// Get returns the merge of all writes that the site has received. A missing key is the zero value.
func (s *Store[V]) Get(ctx context.Context, key string) (V, error) {
	var state crdt.State[V]
	fields, err := s.read(ctx, key)
	if err == nil {
		state, err = merge[V](fields, writersOf(fields))
	}
	return state.Value, named("read", key, err)
}

// Update applies the change that f returns for the stored value, atomically within the site, and returns the new value.
// f is called again if another client has written first, so it must have no other effects. The site in the event's dot
// is a number for this call only, and not the site_id.
//
// After an error of the connection, or of the context, the change may or may not have been stored.
func (s *Store[V]) Update(ctx context.Context, key string, f func(crdt.Event, V) V) (value V, err error) {
	pauses := backoff.Backoff{Min: backoffMin, Max: backoffMax}
	for attempt := 1; ; attempt++ {
		value, err = s.attempt(ctx, key, f)
		if !errors.Is(err, ErrContention) || attempt >= s.Attempts {
			return value, named("update", key, err)
		}
		select {
		case <-time.After(rand.N(pauses.Next(0))):
		case <-ctx.Done():
			return value, named("update", key, ctx.Err())
		}
	}
}

func named(act, key string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %q: %w", act, key, err)
}

// replaceScript is the compare-and-set. ARGV: the site's prefix, the new field, its content, the TTL in milliseconds or
// 0, whether the key existed, and the fields to replace. HSET comes before HDEL, because a hash that becomes empty loses
// its TTL.
const replaceScript = `
local present, replaced = {}, {}
for i = 6, #ARGV do replaced[ARGV[i]] = true end
local fields = redis.call('HKEYS', KEYS[1])
for _, field in ipairs(fields) do present[field] = true end
if present[ARGV[2]] then return 1 end -- the client has sent this write again
if ARGV[5] == 'true' and #fields == 0 then return 0 end
for field in pairs(replaced) do if not present[field] then return 0 end end
for _, field in ipairs(fields) do
  if field:sub(1, #ARGV[1]) == ARGV[1] and not replaced[field] then return 0 end
end
if not redis.acl_check_cmd('HDEL', KEYS[1], ARGV[2]) or ARGV[4] ~= '0' and not redis.acl_check_cmd('PEXPIRE', KEYS[1], ARGV[4]) then
  return redis.error_reply('NOPERM writing a CRDT needs HDEL, and PEXPIRE to set its TTL')
end
redis.call('HSET', KEYS[1], ARGV[2], ARGV[3])
for i = 6, #ARGV do redis.call('HDEL', KEYS[1], ARGV[i]) end
if ARGV[4] ~= '0' then redis.call('PEXPIRE', KEYS[1], ARGV[4]) end
return 1
`

func (s *Store[V]) attempt(ctx context.Context, key string, f func(crdt.Event, V) V) (none V, err error) {
	fields, err := s.read(ctx, key)
	if err != nil {
		return none, err
	}
	site, runID, err := s.identify(ctx) // after the read, so that restored data never gets an earlier run_id
	if err != nil {
		return none, err
	}
	lineage := randomToken()
	if at := slices.IndexFunc(fields, func(f field) bool { return f.site == site }); at >= 0 {
		lineage = fields[at].lineage
	}
	writers := writersOf(fields)
	writer := writerID(site, lineage, runID)
	if at, found := slices.BinarySearch(writers, writer); !found {
		writers = slices.Insert(writers, at, writer)
	}
	state, err := merge[V](fields, writers)
	if err != nil {
		return none, err
	}
	state.Site = siteOf(writers, writer)
	replica := crdt.NewReplica[V](state.Site)
	if err := replica.Merge(state); err != nil {
		return none, err
	}
	replica.Change(crdt.StampAt(s.Now().UnixMilli()), f)
	encoded, err := replica.State().MarshalBinary()
	if err == nil {
		err = new(crdt.State[V]).UnmarshalBinary(encoded)
	}
	if err != nil {
		return none, fmt.Errorf("the type's Decode does not read what its Encode writes: %w", err)
	}

	prefix, ttlMillis := fmt.Sprintf("crdt:%d:", site), int64(0)
	if s.TTL > 0 {
		ttlMillis = max(s.TTL.Milliseconds(), 1)
	}
	args := []any{"EVAL", replaceScript, "1", key, prefix, prefix + lineage + ":" + randomToken(),
		fieldContent(s.typeName, writers, encoded), strconv.FormatInt(ttlMillis, 10), strconv.FormatBool(len(fields) > 0)}
	for _, f := range fields {
		if f.site == site || f.site == 0 {
			args = append(args, f.name)
		}
	}
	switch reply, err := s.client.Do(ctx, args...); {
	case err != nil:
		return none, err
	case reply == int64(0):
		return none, ErrContention
	case reply != int64(1):
		return none, fmt.Errorf("the client has returned a %T in place of an int64", reply)
	}
	return replica.Value(), nil
}

// read returns the fields of a key in the order of their names.
func (s *Store[V]) read(ctx context.Context, key string) (fields []field, err error) {
	reply, err := s.client.Do(ctx, "HGETALL", key)
	if err != nil {
		if strings.HasPrefix(err.Error(), "WRONGTYPE") {
			err = fmt.Errorf("%w: %w", ErrWrongType, err)
		}
		return nil, err
	}
	contents, err := hash(reply)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(contents)) {
		f, err := parseField(name, contents[name], s.typeName)
		if err != nil {
			return nil, err
		}
		fields = append(fields, f)
	}
	return fields, nil
}

// identify returns the server's site_id and run_id. A server that is no site is site 0 without a run_id, because
// history that such a server loses never comes back.
func (s *Store[V]) identify(ctx context.Context) (site int, runID string, err error) {
	reply, err := s.client.Do(ctx, "INFO", "server", "crdt")
	if err != nil {
		return 0, "", err
	}
	info, err := text(reply)
	for line := range strings.Lines(info) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), ":"); name {
		case "crdt_site_id":
			site, err = strconv.Atoi(value)
		case "run_id":
			runID = value
		}
	}
	if site == 0 {
		runID = ""
	}
	return site, runID, err
}

// merge decodes and merges the states of fields, numbering their sites by an ascending list of all their writers.
func merge[V crdt.Value[V]](fields []field, writers []string) (crdt.State[V], error) {
	if len(writers) > writersMax {
		return crdt.State[V]{}, ErrTooManyWriters
	}
	var all crdt.State[V]
	for _, f := range fields {
		sites := make([]crdt.Site, len(f.writers))
		for i, writer := range f.writers {
			sites[i] = siteOf(writers, writer)
		}
		var state crdt.State[V]
		if err := state.UnmarshalRenumbered([]byte(f.state), sites); err != nil {
			return crdt.State[V]{}, &DamagedError{f.name, err}
		}
		all.Value = all.Value.Merge(state.Value, crdt.Meeting{Mine: all.Seen, Theirs: state.Seen, Whole: true})
		all.Seen = all.Seen.Union(state.Seen)
	}
	return all, nil
}
