package process

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"testing"

	"hyperkv/internal/testkit"
)

// A thread that starts when the system refuses memory must not take the address space that is left to the Go
// heap. The test runs in a new process, because glibc gives arenas only to the first few threads per core.
func TestNewThreadsTakeOnlyTheirStacks(t *testing.T) {
	if testkit.RaceEnabled {
		t.Skip("the race detector has no limited address space")
	}
	const child = "PROCESS_TEST_STARTS_THREADS"
	if os.Getenv(child) == "" {
		cmd := exec.Command("sh", "-c", `ulimit -S -s 8192; exec "$@"`, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), child+"=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	addressSpace := func() (pages int) {
		statm, err := os.ReadFile("/proc/self/statm")
		if err == nil {
			_, err = fmt.Sscan(string(statm), &pages)
		}
		if err != nil {
			t.Fatal(err)
		}
		return pages * os.Getpagesize()
	}
	const threads = 16
	before := addressSpace()
	var started sync.WaitGroup
	started.Add(threads)
	for range threads {
		go func() {
			runtime.LockOSThread()
			started.Done()
			<-t.Context().Done()
		}()
	}
	started.Wait()
	if each := (addressSpace() - before) / threads; each > 20<<20 {
		t.Errorf("a new thread takes %d MiB of address space", each>>20)
	}
}
