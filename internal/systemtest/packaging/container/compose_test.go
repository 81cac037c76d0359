//go:build linux

package container

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A service that was written for the image of Redis, with a user of its own.
func TestImageTakesTheCommandOfRedis(t *testing.T) {
	spec := containerSpec{user: "1234:1234", mounts: newVolumes(t), readOnly: true,
		args: []string{"redis-server", "--appendonly", "yes", "--requirepass", "sesame"}}
	c, conn := dockerRun(t, spec)
	testkit.Must(t, conn, "AUTH", "sesame")
	testkit.Expect(t, conn, "OK", "SET", "greeting", "hello")
	for _, host := range []string{"127.0.0.1", "::1"} {
		if said, err := c.exec("redis-cli", "--host", host, "--password", "sesame", "ping"); err != nil || !strings.HasSuffix(said, "PONG\n") {
			t.Errorf("redis-cli ping at %s: %v, %q", host, err, said)
		}
	}
	dockerStop(t, c)

	// The lines of a stock redis.conf that name places.
	file := filepath.Join(t.TempDir(), "redis.conf")
	must(t, os.WriteFile(file, []byte("bind * -::*\nrequirepass sesame\nappendonly yes\ndir ./\npidfile /var/run/redis_6379.pid\nlogfile \"\"\n"), 0o644))
	spec.mounts, spec.args = append(spec.mounts, mount{file, "/etc/redis.conf", true}), []string{"valkey-server", "/etc/redis.conf"}
	c, conn = dockerRun(t, spec)
	testkit.Must(t, conn, "AUTH", "sesame")
	testkit.Expect(t, conn, `"hello"`, "GET", "greeting")
	dockerStop(t, c)

	// Another user is told whose the volume has to be.
	spec.user, spec.address = "999:999", c.address
	c = theImage(t).start(t, spec)
	if code := c.exitCode(t, testkit.Patience); code != 1 {
		t.Error("exit code", code)
	}
	systemtest.Contains(t, c.Log(), "the server runs as uid 999")
}
