package replication

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/backoff"
	"hyperkv/internal/testkit"
)

func TestPausesOfALinkThatFailsAgain(t *testing.T) {
	f := func(a attempt, err error, wantMillis ...int64) {
		t.Helper()
		var b backoff.Backoff
		var got []int64
		for range wantMillis {
			got = append(got, a.pause(&b, err).Milliseconds())
		}
		if !slices.Equal(got, wantMillis) {
			t.Errorf("%+v, %v: pauses of %v ms, want %v", a, err, got, wantMillis)
		}
	}
	broken, justNow, longAgo := errors.New("broken"), time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	f(attempt{}, broken, 50, 100, 200, 400, 800, 1000, 1000)
	f(attempt{upSince: justNow}, broken, 50, 100, 200, 400, 800, 1000, 1000)
	f(attempt{upSince: longAgo}, broken, 50, 50)
	f(attempt{full: true}, ErrDamaged, 50, 100, 200, 400, 800, 1600, 3200, 6400, 10_000)
	f(attempt{full: true, upSince: justNow}, broken, 50, 100, 200, 400, 800, 1600, 3200, 6400, 10_000)
	f(attempt{full: true}, errNotLoaded, 10_000, 10_000)
}

func fullSyncOf(file []byte) string {
	return fmt.Sprintf("+FULLRESYNC %s 0\r\n$%d\r\n%s", historyA, len(file), file)
}

// A busy machine only makes the pauses longer.
func TestLinkThatFailsAgainBacksOffAndNamesTheCause(t *testing.T) {
	testkit.Slow(t)
	damaged := snapshotOf(0)
	damaged[len(damaged)-1] ^= 1
	for cause, answer := range map[string]string{
		`database "99"`:       fullSyncOf(snapshotOf(0)) + string(commands("SELECT 99")),
		"Protocol error":      fullSyncOf(snapshotOf(0)) + "*1\r\n!\r\n",
		"snapshot is damaged": fullSyncOf(damaged),
		"NOMASTERLINK":        "-NOMASTERLINK wait\r\n",
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			asked := make(chan time.Time, 1000)
			p := startScripted(t, func([]string) []byte {
				asked <- time.Now()
				return []byte(answer)
			})
			n, _ := newToyNode(t, nil)
			n.Follow("127.0.0.1", p.port(), func() {})
			first := <-asked
			for range 4 {
				<-asked
			}
			if took := (<-asked).Sub(first); took < (1+2+4+8+16)*retryMin {
				t.Errorf("six attempts within %v", took)
			}
			testkit.Eventually(t, "the cause", func() bool { return strings.Contains(n.State().DownCause, cause) })
		})
	}
}

func TestSnapshotWithTooManyDatabasesReplacesNothing(t *testing.T) {
	body := append(fileBegin(versionUsual, historyA, 0, 0), "\xfe\x10\x00\x01k\x01v"...)
	answer := fullSyncOf(append(body, fileEnd(checksum(0, body))...))
	p := startScripted(t, func([]string) []byte { return []byte(answer) })
	n, h := newToyNode(t, nil)
	n.Follow("127.0.0.1", p.port(), func() {})
	testkit.Eventually(t, "the cause", func() bool { return strings.Contains(n.State().DownCause, "is in database 16") })
	if h.file() != nil {
		t.Error("the snapshot was loaded")
	}
}
