//go:build linux

package chaos

import (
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
)

var (
	runs        = flag.Int("runs", 4, "how many runs TestMixedFaults makes; -test.parallel says how many at once")
	length      = flag.Duration("length", 8*time.Second, "for how long new faults begin in a run")
	firstSeed   = flag.Uint64("seed", 0, "that of the first run, from which the others count up; 0 is any")
	pace        = flag.Duration("pace", 40*time.Millisecond, "the mean pause of a client between two requests")
	onlyFaults  = flag.String("faults", "", "a regular expression for the names of the faults to choose from")
	server      = flag.String("server", "", "the hyperkv to test, instead of one built from this tree")
	released    = flag.String("released", "", "the hyperkv to upgrade from, instead of one built from the released commit")
	serverFlags = flag.String("server-flags", "", "more flags for each node, with spaces between them")
	keep        = flag.String("keep", os.TempDir(), "where runs have their files, and failed ones leave them")
	keepAll     = flag.Bool("keep-all", false, "have runs that pass leave their files too")
)

const isolatedVariable = "HYPERKV_CHAOS_ISOLATED"

// isolated says that the process has a network and mounts of its own. So nothing that it sends can leave the
// machine, and all that it sets up ends with it.
var isolated = os.Getenv(isolatedVariable) != ""

func TestMain(m *testing.M) {
	flag.Parse()
	if *server == "" {
		var err error
		if *server, err = testkit.BuildBinary(); err != nil {
			log.Fatal(err)
		}
	}
	if !isolated {
		said, err := isolate("sh", "-ec", namespacesProbe).CombinedOutput()
		if err == nil {
			os.Exit(runIsolated())
		}
		fmt.Printf("no namespaces, so nodes run on loopback, without partitions: %v %s\n", err, said)
	}
	m.Run()
}

// serverPath is the hyperkv under test.
func serverPath(t testing.TB) string {
	testkit.DependOnTree(t)
	return *server
}

const namespacesProbe = `ip netns add probe; ip link add probe type bridge; ip link add near type veth peer name far netns probe
ip netns exec probe nft 'add table ip probe; add chain ip probe in { type filter hook input priority 0; }'`

// isolate makes a command that runs in new namespaces.
func isolate(words ...string) *exec.Cmd {
	cmd := command("sh", append([]string{"-ec", `mount -n -t tmpfs tmpfs /run; exec "$@"`, "sh"}, words...)...)
	cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNET | syscall.CLONE_NEWNS
	return cmd
}

func runIsolated() (exitCode int) {
	cmd := isolate(append(os.Args, "-server", *server)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), isolatedVariable+"=1"), os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		fmt.Println(err)
		return 1
	}
	return 0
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
