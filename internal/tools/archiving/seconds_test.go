package archiving

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// While transactions over all shards go on and snapshots drop the log, a schedule writes to an encrypted
// bucket. Each second of it has whole transactions: all that were acknowledged before, and none of a later second.
func TestEachSecond(t *testing.T) {
	s := newStory(t)
	key := filepath.Join(t.TempDir(), "key")
	s.succeeds("keep a copy", "backup", "keygen", key)
	s.flags = []string{"--encryption-key-file", key}
	s.inBucket(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		body, _ := io.ReadAll(r.Body)
		if r.Body = io.NopCloser(bytes.NewReader(body)); r.Method == http.MethodPut && !bytes.Contains(body[:min(len(body), 200)], []byte("age-encryption.org/v1")) {
			t.Errorf("%s is not encrypted", r.URL.Path)
		}
		next.ServeHTTP(w, r)
	})
	s.start("--worker-threads", "4", "--snapshot-keep", "1")
	counters := strings.Fields("a b c d e f g h")
	var sent, acknowledged []int64
	var stop atomic.Bool
	var writer sync.WaitGroup
	c := testkit.Connect(t, s.server)
	writer.Go(func() {
		for ; !stop.Load(); time.Sleep(time.Millisecond) {
			sent = append(sent, time.Now().UnixMilli())
			_, _ = c.Do("MULTI")
			for _, name := range counters {
				_, _ = c.Do("INCR", name)
			}
			_, _ = c.Do("SET", "ballast", strings.Repeat("x", 20<<10))
			if reply, err := c.Do("EXEC"); err != nil || reply.Err() != nil {
				t.Errorf("%v %v", reply, err)
				return
			}
			if acknowledged = append(acknowledged, time.Now().UnixMilli()); len(sent)%200 == 0 {
				_, _ = c.Do("BGSAVE")
			}
		}
	})
	defer writer.Wait()
	defer stop.Store(true)
	schedule := s.background("backup", s.dir, "--to", s.archive, "--every", "1s", "--full-every", "2s")
	testkit.Eventually(s, "two chains with increments", func() bool {
		return strings.Contains(schedule.Log(), "backup 2: increment") || strings.Contains(schedule.Log(), "backup 3")
	})
	s.must(schedule.Signal(syscall.SIGTERM))
	s.endsWell(schedule)
	stop.Store(true)
	writer.Wait()
	if strings.Contains(schedule.Log(), "note:") || strings.Contains(schedule.Log(), "failed") {
		t.Error(schedule.Log())
	}

	var seconds []int64
	for _, chain := range s.list() {
		for _, r := range chain.Restores {
			from, _ := ParseTime(r.From, time.UTC)
			to, _ := ParseTime(r.To, time.UTC)
			for at := from.Unix(); at <= to.Unix(); at++ {
				seconds = append(seconds, at)
			}
		}
	}
	if slices.Sort(seconds); len(slices.Compact(slices.Clone(seconds))) < 3 {
		t.Fatalf("%v\n%s", seconds, schedule.Log())
	}
	for _, at := range slices.Compact(slices.Clone(seconds)) {
		server, c := s.restored("--at", fmt.Sprint("@", at))
		count, _ := strconv.Atoi(testkit.Must(t, c, "GET", "a").Text())
		for _, name := range counters {
			testkit.Expect(t, c, fmt.Sprintf(`"%d"`, count), "GET", name)
		}
		least, _ := slices.BinarySearch(acknowledged, at*1000)
		most, _ := slices.BinarySearch(sent, (at+1)*1000)
		if count < least || count > most {
			t.Errorf("%d transactions at %d, want %d to %d", count, at, least, most)
		}
		server.Stop()
	}
	first, last := seconds[0], seconds[len(seconds)-1]
	s.fails("the first second after it is "+second(first*1000), "restore", s.archive, t.TempDir(), "--at", fmt.Sprint("@", first-1))
	s.fails("the last second before it is "+second(last*1000), "restore", s.archive, t.TempDir(), "--at", fmt.Sprint("@", last+1))
	s.succeeds(s.archive+": ok", "backup", "verify", s.archive)
	s.succeeds("backup 1 is removed", "backup", "prune", s.archive, "--keep-last", "1")
	s.succeeds(s.archive+": ok", "backup", "verify", s.archive, "--checksums-only")
}

// The seconds between two backups are there, although no backup ran then: also those before a kill.
func TestSecondBeforeMistake(t *testing.T) {
	s := newStory(t)
	s.start()
	s.do("SET k first")
	s.backup("backup 1: full, 1 key")
	s.do("SET k precious", "SET lasting v EX 1000")
	good := s.awaitNoted()
	s.do("FLUSHALL", "SET k after", "SET brief v PX 1")
	s.awaitNoted()
	s.kill()
	s.start()
	s.increment()
	s.expect("after")
	_, c := s.restored("--at", good)
	testkit.Expect(t, c, `"precious"`, "GET", "k")
	testkit.Expect(t, c, "(integer) 2", "DBSIZE")
	if left, _ := strconv.Atoi(testkit.Must(t, c, "TTL", "lasting").Text()); left >= 1000 || left < 800 {
		t.Errorf("a deadline is %d s ahead", left)
	}
}
