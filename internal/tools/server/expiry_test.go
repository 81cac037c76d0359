package server_test

import (
	"strconv"
	"testing"
	"time"

	"hyperkv/internal/invariant"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/server"
)

// A million keys that expire at the same moment go in slices, between which other clients are served.
func TestExpiryStampede(t *testing.T) {
	testkit.Slow(t)
	keys := 1_000_000
	if testing.Short() || testkit.RaceEnabled || invariant.Enabled {
		keys = 100_000
	}
	s, pinger := stampede(t, keys)
	between := 0
	for last, end := int64(keys), time.Now().Add(testkit.Patience); last > 0; {
		worstPing(t, pinger, 0)
		left := keysLeft(s)
		if 0 < left && left < last {
			between++
		}
		if last = left; time.Now().After(end) {
			t.Fatalf("%d of %d keys are left", left, keys)
		}
	}
	if between < 10 {
		t.Errorf("a client was served between only %d slices of expiry", between)
	}
	if n := s.Engine().Stats().Expired; n != uint64(keys) {
		t.Errorf("%d keys are counted as expired", n)
	}
}

// BenchmarkExpiryStampede reports how long the million keys take, and the longest wait of another client,
// which should stay below 10 ms.
func BenchmarkExpiryStampede(b *testing.B) {
	for b.Loop() {
		s, pinger := stampede(b, 1_000_000)
		began, worst := time.Now(), time.Duration(0)
		for keysLeft(s) > 0 {
			worst = max(worst, worstPing(b, pinger, time.Millisecond))
		}
		b.ReportMetric(time.Since(began).Seconds(), "s-until-gone")
		b.ReportMetric(worst.Seconds()*1000, "ms-slowest-GET")
		b.ReportMetric(float64(s.Engine().Shards.LongestExpirySlice())/1e6, "ms-longest-slice")
		stats := s.Engine().Stats()
		b.ReportMetric(worstLag(stats.Lag[:]).Seconds()*1000, "ms-worst-lag")
	}
}

// stampede loads keys that all have one expiry time, and returns just before that time.
func stampede(t testing.TB, keys int) (*server.Server, *testkit.Conn) {
	var s *server.Server
	var c *testkit.Conn
	var expiry time.Time
	testkit.InTime(t, "the keys are loaded before they expire", 5*time.Second, func(budget time.Duration) bool {
		s = open(t, testkit.ServerOptions{Shards: 2, Inline: true})
		c = dial(t, "tcp", s.Addresses()[0])
		expiry = time.Now().Add(budget).Truncate(time.Millisecond)
		at := strconv.FormatInt(expiry.UnixMilli(), 10)
		testkit.Load(t, c, keys, func(i int) []string {
			return []string{"SET", "volatile:" + strconv.Itoa(i), "value-of-some-32-bytes-and-no-more", "PXAT", at}
		})
		size := ask(t, c, "DBSIZE")
		inTime := time.Until(expiry) > 200*time.Millisecond
		if inTime && size != "(integer) "+strconv.Itoa(keys) {
			t.Fatalf("%s keys", size)
		}
		return inTime
	})
	time.Sleep(time.Until(expiry) - 100*time.Millisecond)
	return s, c
}

func keysLeft(s *server.Server) (n int64) {
	for _, db := range s.Engine().Stats().Databases {
		n += db.Keys
	}
	return n
}

// worstLag is the end of the last bucket in use: bucket i holds what is below 2^i ms.
func worstLag(buckets []uint64) time.Duration {
	for i := len(buckets) - 1; i >= 0; i-- {
		if buckets[i] > 0 {
			return time.Millisecond << i
		}
	}
	return 0
}

// worstPing asks until the time is over and returns the longest wait.
func worstPing(t testing.TB, c *testkit.Conn, d time.Duration) (worst time.Duration) {
	t.Helper()
	for end := time.Now().Add(d); ; {
		began := time.Now()
		// GET, because PING needs no shard.
		if _, err := c.Do("GET", "somebody-else's-key"); err != nil {
			t.Fatal(err)
		}
		worst = max(worst, time.Since(began))
		if time.Now().After(end) {
			return worst
		}
	}
}
