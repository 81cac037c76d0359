//go:build linux

package container

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

var (
	server  = flag.String("server", "", "the hyperkv to put into the image, instead of one built from this tree")
	compile = flag.Bool("compile", false, "build the image's binary as the Dockerfile does, which needs librocksdb-dev")
)

const (
	repository = "../../../.."
	patience   = 90 * time.Second

	scratchVariable = "CONTAINERTEST_SCRATCH"
)

// scratch is a folder for all tests. It is set when the process has a network, mounts and process IDs of its own: so
// no port is taken, nothing that it sends leaves the machine, and all that it starts ends with it.
var scratch = os.Getenv(scratchVariable)

// notIsolated says why it is not.
var notIsolated string

func TestMain(m *testing.M) {
	flag.Parse()
	if scratch == "" {
		said, err := isolate("ip", "netns", "add", "probe").CombinedOutput()
		if err == nil {
			if err := runIsolated(); err != nil {
				log.Fatal(err)
			}
			return
		}
		notIsolated = fmt.Sprintf("%v %s", err, said)
	}
	m.Run()
}

// serverPath is the hyperkv under test.
func serverPath(t testing.TB) string {
	testkit.DependOnTree(t)
	return *server
}

func isolate(words ...string) *exec.Cmd {
	const script = `mount -n -t tmpfs tmpfs /run; mount -n -t proc proc /proc; ip link set lo up; exec "$@"`
	cmd := exec.Command("sh", append([]string{"-ec", script, "sh"}, words...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL,
	}
	return cmd
}

func runIsolated() (err error) {
	if *server == "" {
		if *server, err = testkit.BuildBinary(); err != nil {
			return err
		}
	}
	dir, err := os.MkdirTemp("", "containertest")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	cmd := isolate(append(os.Args, "-server", *server)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), scratchVariable+"="+dir), os.Stdout, os.Stderr
	return cmd.Run()
}

func needTools(t testing.TB, tools ...string) {
	t.Helper()
	testkit.DependOnTree(t) // helm reads the chart
	for _, tool := range tools {
		if _, err := exec.LookPath(tool); err != nil {
			testkit.Lacking(t, "the test needs", tool)
		}
	}
}

func needNamespaces(t testing.TB) {
	t.Helper()
	if scratch == "" {
		testkit.Lacking(t, "the test needs", "namespaces: "+notIsolated)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func shell(t testing.TB, script string, args ...string) {
	t.Helper()
	if said, err := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v\n%s", script, args, err, said)
	}
}

// start starts a process that is killed when its test ends. If the test has failed, the end of its log is shown.
func start(t testing.TB, name string, spec testkit.ProcessSpec) *testkit.Process {
	t.Helper()
	spec.LogFile, spec.CallerStops = filepath.Join(t.TempDir(), "log"), true
	p := testkit.StartProcess(t, spec)
	t.Cleanup(func() {
		if state, text := p.Kill(), p.Log(); t.Failed() {
			t.Logf("%s, %v:\n%s", name, state, text[max(0, len(text)-4000):])
		}
	})
	return p
}
