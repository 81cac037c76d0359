package backendtest

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

const (
	// victimVariable tells the process that is to be killed where to write.
	victimVariable = "HYPERKV_BACKENDTEST_VICTIM"
	// flushedLine is how that process tells of Flushed.
	flushedLine = "flushed %d\n"

	killStory = window(300)
)

// testKill kills a process that writes, and finds whole batches, at least those that were flushed. Each process but the
// first starts from what a kill has left.
func testKill(s *subject) {
	if dir := os.Getenv(victimVariable); dir != "" {
		s.options.Dir = dir
		writeUntilKilled(s)
	}
	for range 3 {
		flushed := startAndKill(s)
		s.options.ReadOnly = true // so that the next process is the one to recover
		s.open()
		count, err := killStory.check(s)
		s.must(err)
		if count < flushed {
			s.Fatalf("batch %d was flushed, and %d are there", flushed, count)
		}
		s.must(s.Close())
	}
}

func writeUntilKilled(s *subject) {
	s.open()
	count, err := killStory.check(s)
	s.must(err)
	s.sequence = count
	for began := time.Now(); time.Since(began) < patience; {
		s.apply(killStory.batch(s.sequence + 1))
		fmt.Printf(flushedLine, s.Flushed())
	}
	s.Fatal("nothing was flushed, or nobody came to kill")
}

// startAndKill kills the process a moment after it has flushed something, and returns the last batch that it had.
func startAndKill(s *subject) (flushed uint64) {
	program, err := os.Executable()
	s.must(err)
	victim := exec.Command(program, "-test.run=^"+strings.ReplaceAll(regexp.QuoteMeta(s.Name()), "/", "$/^")+"$")
	victim.Env = append(os.Environ(), victimVariable+"="+s.options.Dir, "TMPDIR="+s.TempDir())
	output, err := victim.StdoutPipe()
	s.must(err)
	victim.Stderr = victim.Stdout
	s.must(victim.Start())

	var kill *time.Timer
	var complaints []string
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if _, err := fmt.Sscanf(lines.Text(), flushedLine, &flushed); err != nil {
			complaints = append(complaints, lines.Text())
		}
		if flushed > 0 && kill == nil {
			kill = time.AfterFunc(rand.N(60*time.Millisecond), func() { _ = victim.Process.Kill() })
		}
	}
	if err := victim.Wait(); kill == nil || kill.Stop() {
		s.Fatalf("the process ended before it was killed: %v\n%s", err, strings.Join(complaints, "\n"))
	}
	return flushed
}
