package durability

import (
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// The server is killed as soon as it has answered.
func TestFlushAllSurvivesAKillWithoutAOF(t *testing.T) {
	for _, flags := range [][]string{{"--worker-threads", "64"}, {"--snapshot-enabled", "no", "--save", "3600 1"}} {
		s := testkit.StartBinary(t, append(flags, "--data-dir", t.TempDir(), "--appendonly", "no")...)
		for _, lines := range []string{"FLUSHALL", "FLUSHALL ASYNC", "MULTI;FLUSHALL;EXEC", "EVAL redis.call(ARGV[1]) 0 FLUSHALL"} {
			systemtest.DoLines(t, testkit.Connect(t, s), strings.Split("MSET a 1 b 2 c 3;SAVE;"+lines, ";")...)
			s.Kill()
			s = s.Restart(t)
			if keys := testkit.Must(t, testkit.Connect(t, s), "DBSIZE").Int; keys != 0 {
				t.Errorf("%s, %s: %d keys are back", flags, lines, keys)
			}
		}
	}
}

func TestFlushAllDoesNotMakeSaveFail(t *testing.T) {
	s := testkit.StartBinary(t, "--data-dir", t.TempDir(), "--appendonly", "no")
	flusher, saver := testkit.Connect(t, s), testkit.Connect(t, s)
	for range 30 {
		flushed := make(chan error)
		go func() {
			_, err := flusher.Do("FLUSHALL")
			flushed <- err
		}()
		testkit.Expect(t, saver, "OK", "SAVE")
		if err := <-flushed; err != nil {
			t.Fatal(err)
		}
	}
}

func TestShutdownEndsAScriptThatHasFlushed(t *testing.T) {
	s := testkit.StartBinary(t, "--data-dir", t.TempDir(), "--appendonly", "no", "--busy-reply-threshold", "1500")
	script, c := testkit.Connect(t, s), testkit.Connect(t, s)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = script.Do("EVAL", "redis.call('FLUSHALL') while true do end", "0")
	}()
	testkit.AwaitReply(t, c, "BUSY", "PING")
	_, _ = c.Do("SHUTDOWN", "NOSAVE") // which closes the connection
	systemtest.Exits(t, s, 0)
	<-ended
}
