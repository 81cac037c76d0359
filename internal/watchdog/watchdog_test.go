package watchdog

import (
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hyperkv/internal/testkit"
)

func TestExpiresOnceUnlessStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls, stoppedCalls atomic.Int32
		Start(time.Second, func() { calls.Add(1) })
		stopped := Start(time.Second, func() { stoppedCalls.Add(1) })
		time.Sleep(time.Second - time.Millisecond)
		if stopped.Stop(); calls.Load() != 0 {
			t.Error("it has expired early")
		}
		time.Sleep(2 * time.Millisecond)
		early := calls.Load()
		time.Sleep(time.Minute)
		if early != 1 || calls.Load() != 1 || stoppedCalls.Load() != 0 {
			t.Errorf("%d calls in time, %d in all, and %d after Stop", early, calls.Load(), stoppedCalls.Load())
		}
	})
}

// The test's own process stands still for longer than the patience.
func TestPauseDoesNotCount(t *testing.T) {
	testkit.Slow(t)
	const patience, pause = 2 * time.Second, 3 * time.Second
	expired, began := make(chan time.Time), time.Now()
	Start(patience, func() { expired <- time.Now() })
	if out, err := exec.Command("sh", "-c", fmt.Sprintf("kill -STOP %[1]d; sleep %[2]v; kill -CONT %[1]d", os.Getpid(), pause.Seconds())).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if took := (<-expired).Sub(began); took < pause+patience/2 {
		t.Errorf("it has expired after %v", took)
	}
}
