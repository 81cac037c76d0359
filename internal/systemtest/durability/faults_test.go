package durability

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// shortSegments lets segments end at 4 MiB.
const shortSegments = "--max-memory=39mb"

// fill writes enough for a log to need several shortSegments, or as much as it can.
func fill(c *testkit.Conn) {
	value := strings.Repeat("x", 64<<10)
	for i := range 16 << 20 / len(value) {
		if v, err := c.Do("SET", "filler"+strconv.Itoa(i%100), value); err != nil || v.Err() != nil {
			return
		}
	}
}

// answers asks until the reply begins as wanted. Connections may break meanwhile.
func answers(t *testing.T, s *testkit.Server, want string, line ...string) {
	t.Helper()
	said := ""
	testkit.Eventually(t, testkit.Last(func() string { return fmt.Sprintf("%q answers %s, not %s\n%s", line, want, said, s.Log()) }), func() bool {
		c, err := testkit.Dial(s.Network, s.Addr)
		if err != nil {
			return false
		}
		defer c.Close()
		v, err := c.Do(line...)
		said = v.Text()
		return err == nil && strings.HasPrefix(said, want)
	})
}

const misconf = "MISCONF Errors writing to the AOF file"

// What becomes of a server whose disk fails, and that nothing it has acknowledged is
// missing when it is started again on a disk that works.
func TestFaults(t *testing.T) {
	testkit.MayTrace(t)
	const (
		ends    = "ends"    // at once, and says so
		resumes = "resumes" // when the disk works again; writes are refused till then
		killed  = "killed"  // while it refuses writes
		refuses = "refuses" // writes, also when the disk works again
		serves  = "serves"  // as if nothing had happened
		tells   = "tells"   // serves, but says in the end that the disk has failed
	)
	for _, c := range []struct {
		policy, rule, outcome string
		fill                  bool // the rule is about new segments
	}{
		{"always", "pwrite64:error=ENOSPC", resumes, false},
		{"always", "pwrite64:error=ENOSPC", killed, false},
		{"always", "fdatasync:error=ENOSPC", ends, false},
		{"always", "fdatasync:error=EIO", ends, false},
		{"always", "fsync:error=EIO", ends, true},
		{"always", "fallocate:error=ENOSPC", resumes, true},
		{"always", "fdatasync:error=EINTR:when=1+2", serves, false},
		{"everysec", "pwrite64:error=ENOSPC", resumes, false},
		{"everysec", "pwrite64:error=EIO", killed, false},
		{"everysec", "fallocate:error=ENOSPC", resumes, true},
		{"everysec", "renameat:error=EIO", resumes, true},
		{"everysec", "fallocate:error=EOPNOTSUPP", serves, true},
		{"always", "fsync:error=EINVAL", serves, true}, // file systems that cannot sync a folder
		{"everysec", "fsync:error=EBADF", serves, true},
		{"everysec", "fdatasync:error=EIO", refuses, false},
		{"everysec", "fsync:error=EIO", refuses, true},
		{"no", "pwrite64:error=ENOSPC", resumes, false},
		{"no", "pwrite64:error=ENOSPC", killed, false},
		{"no", "fallocate:error=ENOSPC", killed, true},
		{"no", "fdatasync:error=EIO", tells, false},
	} {
		t.Run(strings.Join([]string{c.policy, c.rule, c.outcome}, " "), func(t *testing.T) {
			t.Parallel()
			dir, all, shards := t.TempDir(), newWriters(), 2
			if c.fill {
				shards = 1
			}
			s := systemtest.StartDurable(t, dir, c.policy, shards, shortSegments)
			reader, filler := testkit.Connect(t, s), testkit.Connect(t, s)
			wait := all.write(t, s, 1)
			time.Sleep(100 * time.Millisecond)
			end := testkit.Inject(t, s.PID, c.rule)
			filled := make(chan struct{})
			go func() {
				defer close(filled)
				if c.fill {
					fill(filler)
				}
			}()
			switch c.outcome {
			case ends:
				systemtest.Exits(t, s, 1)
				if !strings.Contains(s.Log(), "stopping at once: aof_fsync_policy is always") {
					t.Errorf("it does not say why it has ended\n%s", s.Log())
				}
			case resumes, killed, refuses:
				answers(t, s, misconf, "SET", "probe", "x")
				wait()
				testkit.Expect(t, reader, "(integer) 0", "EXISTS", "nothing")
				if info := testkit.Ask(t, reader, "INFO", "persistence"); !strings.Contains(info, "aof_last_write_status:err") {
					t.Errorf("INFO: %s", info)
				}
				if c.outcome == killed {
					break
				}
				if c.outcome == resumes && !c.fill {
					time.Sleep(upkeepPatience) // it tries, and fails again
					answers(t, s, misconf, "SET", "probe", "x")
				}
				end()
				if c.outcome == refuses {
					time.Sleep(upkeepPatience)
					answers(t, s, misconf, "SET", "probe", "x")
					_ = s.Signal(syscall.SIGTERM)
					systemtest.Exits(t, s, 1)
					break
				}
				answers(t, s, "OK", "SET", "probe", "x")
				all.check(t, s)
				wait = all.write(t, s, 2)
				time.Sleep(50 * time.Millisecond)
			case serves, tells:
				<-filled
				time.Sleep(upkeepPatience) // new segments are made by then
				testkit.Expect(t, reader, "OK", "SET", "probe", "x")
				if c.outcome == tells {
					_ = s.Signal(syscall.SIGTERM)
					systemtest.Exits(t, s, 1)
				}
			}
			s.Kill()
			wait()
			<-filled
			end()
			s = systemtest.StartDurable(t, dir, c.policy, shards)
			all.check(t, s)
			s.Stop()
			systemtest.Exits(t, s, 0)
		})
	}
}

// upkeepPatience is how long what the journal does every second may take.
const upkeepPatience = 1200 * time.Millisecond
