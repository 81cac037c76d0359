//go:build linux

package container

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// newVolumes are those that the image names, filled from it as Docker does.
func newVolumes(t testing.TB) (mounts []mount) {
	i := theImage(t)
	for _, path := range i.volumes {
		dir := filepath.Join(t.TempDir(), "volume")
		shell(t, `cp -a "$1" "$2"`, filepath.Join(i.root, path), dir)
		mounts = append(mounts, mount{from: dir, to: path})
	}
	return mounts
}

// dockerRun waits until the container is healthy, and connects from outside to the first port that is exposed.
func dockerRun(t testing.TB, spec containerSpec) (*container, *testkit.Conn) {
	t.Helper()
	i, w := theImage(t), newNetwork(t)
	spec.address = w.addHost(w.newAddress())
	c := i.start(t, spec)
	testkit.Eventually(t, "the HEALTHCHECK", func() bool {
		if !c.Running() {
			t.Fatal("the container has ended")
		}
		if !strings.Contains(c.Log(), "HyperKV") { // until then it may not be in its root
			return false
		}
		_, err := c.exec(i.healthcheck...)
		return err == nil
	})
	return c, testkit.ConnectTo(t, "tcp", spec.address+":"+i.ports[0])
}

func dockerStop(t testing.TB, c *container) {
	t.Helper()
	c.signal(syscall.SIGTERM)
	if code := c.exitCode(t, patience); code != 0 {
		t.Fatal("exit code", code)
	}
}

func TestImageKeepsItsDataInTheVolume(t *testing.T) {
	spec := containerSpec{env: []string{"HYPERKV_AUTH_PASSWORD=sesame"}, mounts: newVolumes(t), readOnly: true}
	c, conn := dockerRun(t, spec)
	systemtest.Contains(t, testkit.Ask(t, conn, "SET", "greeting", "hello"), "NOAUTH")
	testkit.Must(t, conn, "AUTH", "sesame")
	testkit.Expect(t, conn, "OK", "SET", "greeting", "hello")
	testkit.Expect(t, conn, `"hello"`, "GET", "greeting")
	systemtest.Contains(t, systemtest.Read(t, fmt.Sprintf("/proc/%d/status", c.PID)), "Uid:\t10001\t10001\t", "CapEff:\t0000000000000000")
	if status := get("http://" + c.address + ":8080/metrics"); status != 200 {
		t.Error("/metrics answers", status)
	}
	c.signal(syscall.SIGSTOP)
	if said, err := c.exec(append(theImage(t).healthcheck, "--timeout", "200ms")...); err == nil {
		t.Error("a server that stands still is healthy:", said)
	}
	c.signal(syscall.SIGCONT)
	dockerStop(t, c)

	// A configuration of the user's own finds the same data without being told.
	file := filepath.Join(t.TempDir(), "hyperkv.yaml")
	must(t, os.WriteFile(file, []byte("host: '*'\n"), 0o644))
	spec.mounts = append(spec.mounts, mount{file, "/etc/hyperkv/hyperkv.yaml", true})
	_, conn = dockerRun(t, spec)
	testkit.Must(t, conn, "AUTH", "sesame")
	testkit.Expect(t, conn, `"hello"`, "GET", "greeting")
}

func TestImageWithoutPasswordRefusesStrangersUntilTold(t *testing.T) {
	c, conn := dockerRun(t, containerSpec{mounts: newVolumes(t)})
	systemtest.Contains(t, testkit.Ask(t, conn, "SET", "greeting", "hello"), "DENIED", "protected mode")
	systemtest.Contains(t, c.Log(), "set HYPERKV_AUTH_PASSWORD, or HYPERKV_PROTECTED_MODE=no")

	c, conn = dockerRun(t, containerSpec{mounts: newVolumes(t), env: []string{"HYPERKV_PROTECTED_MODE=no"}})
	testkit.Expect(t, conn, "OK", "SET", "greeting", "hello")
	systemtest.Contains(t, c.Log(), "everybody who reaches this address")
}

// The server refuses writes before the kernel would end it.
func TestImageStaysWithinItsCgroup(t *testing.T) {
	const limit = 256 << 20
	volumes := newVolumes(t)
	_, conn := dockerRun(t, containerSpec{mounts: volumes, env: []string{"HYPERKV_PROTECTED_MODE=no"}, cgroup: newCgroup(t, limit)})
	systemtest.Contains(t, testkit.Ask(t, conn, "CONFIG", "GET", "maxmemory"), strconv.Itoa(limit*70/100))
	value := strings.Repeat("x", 10_000)
	for written := 0; ; written += 100 * len(value) {
		words := []string{"MSET"}
		for n := range 100 {
			words = append(words, fmt.Sprint(written+n), value)
		}
		reply, err := conn.Do(words...)
		must(t, err)
		if reply.Err() != nil {
			if systemtest.Contains(t, reply.String(), "OOM"); written < limit/2 {
				t.Errorf("only %d bytes were taken", written)
			}
			break
		}
	}
	testkit.Eventually(t, "a snapshot of all that", func() bool { return testkit.Ask(t, conn, "SAVE") == "OK" }) // another may be under way
	testkit.Expect(t, conn, "(integer) 10000", "STRLEN", "0")
}

func TestImageHasItsStorageBackends(t *testing.T) {
	backends := []string{"lmdb"}
	if libraries, _ := filepath.Glob(theImage(t).root + "/lib/*/librocksdb*"); libraries != nil || *compile {
		backends = append(backends, "rocksdb")
	}
	for _, backend := range backends {
		// Flags after the name of the image take the place of its CMD.
		c, conn := dockerRun(t, containerSpec{mounts: newVolumes(t), args: []string{"--storage-backend", backend, "--protected-mode", "no"}})
		testkit.Expect(t, conn, "OK", "SET", "greeting", "hello")
		systemtest.Contains(t, c.Log(), "/data ("+backend)
		dockerStop(t, c)
	}
}
