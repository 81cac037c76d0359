//go:build linux

package container

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A containerSpec is what "docker run" is told. What is empty is as the image says.
type containerSpec struct {
	address, user string
	args, env     []string
	mounts        []mount
	readOnly      bool
	cgroup        *cgroup
	niceness      int
}

type mount struct {
	from, to string
	readOnly bool
}

// A container is the first process of namespaces of its own, and sees nothing but the image and its mounts.
type container struct {
	*testkit.Process
	containerSpec
	uid, gid string
}

func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

func (i *image) start(t testing.TB, spec containerSpec) *container {
	t.Helper()
	c := &container{containerSpec: spec}
	c.uid, c.gid, _ = strings.Cut(cmp.Or(spec.user, i.user), ":")
	c.env = slices.Concat(i.env, spec.env)
	if c.args == nil {
		c.args = i.command
	}
	root := filepath.Join(t.TempDir(), "root")
	script := []string{"cp -al " + quote(i.root) + ` "$0"; mount --bind "$0" "$0"; mkdir "$0/proc"; mount -t proc proc "$0/proc"`}
	mounts := append([]mount{{from: "/dev/null", to: "/dev/null"}}, spec.mounts...)
	if g := spec.cgroup; g != nil {
		script = append(script, "echo $$ >"+quote(g.dir+"/cgroup.procs"))
		mounts = append(mounts, mount{g.dir, g.hierarchy, true})
	}
	for _, m := range mounts {
		script = append(script, fmt.Sprintf(`from=%s to="$0"%s
			if [ -d "$from" ]; then mkdir -p "$to"; elif [ ! -e "$to" ]; then install -D /dev/null "$to"; fi
			mount --bind "$from" "$to"`, quote(m.from), quote(m.to)))
		if m.readOnly {
			script = append(script, `mount -o remount,bind,ro "$to"`)
		}
	}
	if spec.readOnly {
		script = append(script, `mount -o remount,bind,ro "$0"`)
	}
	unshare, err := exec.LookPath("unshare")
	must(t, err)
	c.Process = start(t, "the container at "+spec.address, testkit.ProcessSpec{
		Under: slices.Concat(
			[]string{"nsenter", "--net=/run/netns/" + spec.address, "sh", "-ec", strings.Join(append(script, `exec "$@"`), "\n"), root},
			[]string{"nice", "-n", strconv.Itoa(spec.niceness), "setpriv", "--no-new-privs", "env", "-i"}, c.env,
			[]string{unshare, "--root", root, "--wd", i.workDir, "--setuid", c.uid, "--setgid", c.gid}),
		Program: i.entrypoint[0],
		Args:    slices.Concat(i.entrypoint[1:], c.args),
		Attr:    syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS},
	})
	return c
}

func (c *container) signal(s syscall.Signal) {
	_ = c.Signal(s) // fails only when it is gone already
}

func (c *container) exitCode(t testing.TB, within time.Duration) int {
	t.Helper()
	state, err := c.Wait(within)
	must(t, err)
	return state.ExitCode()
}

// exec is "docker exec".
func (c *container) exec(words ...string) (said string, err error) {
	cmd := exec.Command("nsenter", slices.Concat(
		[]string{"--target", strconv.Itoa(c.PID), "--net", "--mount", "--pid", "--root", "--wd", "--setuid", c.uid, "--setgid", c.gid}, words)...)
	cmd.Env = c.env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// A cgroup limits the memory of a container.
type cgroup struct{ dir, hierarchy string }

// newCgroup makes one below that of the test, whose limits still hold.
func newCgroup(t testing.TB, memoryBytes int) *cgroup {
	var g cgroup
	var own, limit string
	for line := range strings.Lines(systemtest.Read(t, "/proc/self/cgroup")) {
		if _, path, found := strings.Cut(strings.TrimSpace(line), ":memory:"); found {
			g.hierarchy, own, limit = "/sys/fs/cgroup/memory", path, "memory.limit_in_bytes"
		} else if path, found := strings.CutPrefix(strings.TrimSpace(line), "0::"); found && limit == "" {
			g.hierarchy, own, limit = "/sys/fs/cgroup", path, "memory.max"
		}
	}
	dir, err := os.MkdirTemp(g.hierarchy+own, "hyperkv-containertest")
	if g.dir = dir; err == nil {
		t.Cleanup(func() { testkit.Eventually(t, "the cgroup to be empty", func() bool { return os.Remove(dir) == nil }) })
		err = errors.Join(os.Chmod(dir, 0o755), os.WriteFile(filepath.Join(dir, limit), []byte(strconv.Itoa(memoryBytes)), 0))
	}
	if err != nil {
		t.Skip("there is no memory cgroup to be had:", err)
	}
	return &g
}
