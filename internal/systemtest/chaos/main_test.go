//go:build linux

package chaos

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/testkit/netns"
)

var (
	runs        = flag.Int("runs", 4, "how many runs TestMixedFaults makes; -test.parallel says how many at once")
	length      = flag.Duration("length", 8*time.Second, "for how long new faults begin in a run")
	firstSeed   = flag.Uint64("seed", 0, "that of the first run, from which the others count up; 0 takes that of testkit.Seed")
	pace        = flag.Duration("pace", 40*time.Millisecond, "the mean pause of a client between two requests")
	onlyFaults  = flag.String("faults", "", "a regular expression for the names of the faults to choose from")
	server      = flag.String("server", "", "the hyperkv to test, instead of one built from this tree")
	released    = flag.String("released", "", "the hyperkv to upgrade from, instead of one built from the released commit")
	serverFlags = flag.String("server-flags", "", "more flags for each node, with spaces between them")
	keep        = flag.String("keep", os.TempDir(), "where runs have their files, and failed ones leave them")
	keepAll     = flag.Bool("keep-all", false, "have runs that pass leave their files too")
)

var isolated = netns.Isolated

func TestMain(m *testing.M) {
	flag.Parse()
	if *server == "" {
		var err error
		if *server, err = testkit.BuildBinary(); err != nil {
			log.Fatal(err)
		}
	}
	testkit.DownloadLastRelease()
	if err := netns.Isolate("-server", *server); err != nil {
		fmt.Println("no namespaces, so nodes run on loopback, without partitions:", err)
	}
	m.Run()
}

// seedOf is the seed of a test's first run.
func seedOf(t *testing.T) uint64 { return cmp.Or(*firstSeed, testkit.Seed(t)%1e9) }

// serverPath is the hyperkv under test.
func serverPath(t testing.TB) string {
	testkit.DependOnTree(t)
	return *server
}

// command makes one that does not outlive the tests.
func command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }
