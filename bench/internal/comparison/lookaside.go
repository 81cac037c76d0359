package comparison

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"hyperkv/bench/internal/generator"
	"hyperkv/internal/client"
	"hyperkv/resp"
)

// lookAside plays a trace as an application uses a cache: GET, and SET after a miss. One
// round trip on its one connection carries
//
//	SETs for the misses of the last batch │ GETs of this batch │ DBSIZE
//
// A key that misses twice in one batch would have been there the second time without the
// pipeline. That request is made again in the next batch, behind the SET, and counts there.
type lookAside struct {
	conn  *client.Conn
	trace Trace
	value []byte

	batch  []int    // positions in the trace
	missed []uint32 // keys that are still to be written
	out    []byte
	hits   int // of the requests that count
}

// lookAsideBatch is how many GETs travel together: few beside the keys of the cache.
func lookAsideBatch(capacity int) int { return min(max(capacity/50, 1), 128) }

// lookAsideValueBytes gives small caches large values, so that a connection's buffers weigh
// as much as a few keys only.
func lookAsideValueBytes(capacity int) int { return min(max(2_000_000/capacity, 500), 16_000) }

// playTrace measures the hit rate of an empty server that is held at a number of keys.
func playTrace(c *client.Conn, t Trace, capacity int) (f HitFigure, err error) {
	valueBytes := lookAsideValueBytes(capacity)
	l := lookAside{conn: c, trace: t, value: generator.NewDataPool(valueBytes, 1)[:valueBytes]}
	limit, err := newKeyLimit(c, capacity, valueBytes)
	if err != nil {
		return f, err
	}
	var resident []float64
	for next := 0; next < len(t.requests) || len(l.batch) > 0; {
		for ; next < len(t.requests) && len(l.batch) < lookAsideBatch(capacity); next++ {
			l.batch = append(l.batch, next)
		}
		written := len(l.missed)
		keys, err := l.exchange()
		if err != nil {
			return f, err
		}
		if err := limit.observe(keys, written); err != nil {
			return f, err
		}
		if next > t.countedFrom() && limit.full {
			resident = append(resident, float64(keys))
		}
	}
	f.HitRate, f.LimitBytes = t.hitRate(l.hits), limit.bytes
	if len(resident) > 0 {
		f.Resident, f.ResidentMin, f.ResidentMax = mean(resident), slices.Min(resident), slices.Max(resident)
	}
	return f, nil
}

// exchange makes one round trip and returns how many keys the server has after it.
func (l *lookAside) exchange() (keys int, err error) {
	if err := l.send(); err != nil {
		return 0, err
	}
	for range l.missed {
		if _, err := l.receive("SET"); err != nil {
			return 0, err
		}
	}
	asked := l.batch
	l.batch, l.missed = l.batch[:0], l.missed[:0]
	for _, position := range asked {
		reply, err := l.receive("GET")
		switch key := l.trace.requests[position]; {
		case err != nil:
			return 0, err
		case reply.Null && slices.Contains(l.missed, key):
			l.batch = append(l.batch, position)
		case reply.Null:
			l.missed = append(l.missed, key)
		case position >= l.trace.countedFrom():
			l.hits++
		}
	}
	reply, err := l.receive("DBSIZE")
	return int(reply.Int), err
}

func (l *lookAside) send() error {
	name := []byte("key:000000000000")
	digits := name[len("key:"):]
	l.out = l.out[:0]
	for _, key := range l.missed {
		generator.PutDigits(digits, uint64(key))
		l.out = resp.AppendCommand(l.out, []byte("SET"), name, l.value)
	}
	for _, position := range l.batch {
		generator.PutDigits(digits, uint64(l.trace.requests[position]))
		l.out = resp.AppendCommand(l.out, []byte("GET"), name)
	}
	l.out = resp.AppendCommandString(l.out, "DBSIZE")
	_, err := l.conn.Write(l.out)
	return err
}

func (l *lookAside) receive(command string) (resp.Value, error) {
	reply, err := l.conn.Receive()
	if err == nil {
		err = reply.Err()
	}
	if err != nil {
		return reply, fmt.Errorf("%s: %w", command, err)
	}
	return reply, nil
}

// keyLimit holds a server at a number of keys by way of maxmemory. The first limit that
// binds is the used_memory at which that number is reached. Buffers, tables and a policy's
// own records go on changing, so the limit is corrected whenever the mean number of keys
// strays in a window of writes. All it assumes is that more bytes hold more keys.
type keyLimit struct {
	conn       *client.Conn
	wanted     int
	valueBytes int

	bytes int64
	full  bool // the wanted number has been reached

	window  []float64 // DBSIZE after each batch
	written int       // since the first of those
}

const (
	// keyLimitSlack is the share of the keys by which a window may stray uncorrected.
	keyLimitSlack = 0.003
	// keyLimitGain is the share of an error that one correction removes at most: a
	// window also holds chance, which is not to be chased.
	keyLimitGain = 0.5
	// emptyServerBytes is the room for a server itself in the limit that it begins with.
	emptyServerBytes = 32 << 20
)

// newKeyLimit begins with a generous limit: without any, a server need not watch its keys.
func newKeyLimit(c *client.Conn, wanted, valueBytes int) (*keyLimit, error) {
	k := &keyLimit{conn: c, wanted: wanted, valueBytes: valueBytes}
	return k, k.set(emptyServerBytes + 2*int64(wanted)*int64(valueBytes))
}

// observe is told the number of keys after a batch, and how many new ones that had written.
func (k *keyLimit) observe(keys, written int) error {
	if !k.full && keys >= k.wanted {
		k.full, k.window, k.written = true, k.window[:0], 0
		used, err := infoNumber(k.conn, "memory", "used_memory")
		if err != nil {
			return err
		}
		return k.set(used)
	}
	if len(k.window) > 0 {
		k.written += written
	}
	k.window = append(k.window, float64(keys))
	if k.written < max(k.wanted/4, 64) {
		return nil
	}
	missing := float64(k.wanted) - mean(k.window)
	filling := missing > 0 && keys == int(k.window[0])+k.written // more room would change nothing
	k.window, k.written = k.window[:0], 0
	if filling || math.Abs(missing) <= keyLimitSlack*float64(k.wanted) {
		return nil
	}
	return k.set(k.bytes + int64(keyLimitGain*missing*float64(k.valueBytes)))
}

func (k *keyLimit) set(bytes int64) error {
	k.bytes = max(bytes, 1) // 0 is no limit
	if _, err := k.conn.Do("CONFIG", "SET", "maxmemory", strconv.FormatInt(k.bytes, 10)); err != nil {
		return fmt.Errorf("CONFIG SET maxmemory: %w", err)
	}
	return nil
}

func mean(values []float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}
