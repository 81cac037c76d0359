package storage

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/datadir"
)

// A smallDisk is a tmpfs at the backend folder of a data directory. The log is not on it.
type smallDisk struct {
	t    *testing.T
	path string
}

const smallDiskBytes = 64 << 20

func mountSmallDisk(t *testing.T, dir string) smallDisk {
	t.Helper()
	d := smallDisk{t, filepath.Join(dir, datadir.Backend)}
	if err := os.Mkdir(d.path, 0o700); err != nil {
		t.Fatal(err)
	}
	systemtest.MountSmallDisk(t, d.path, strconv.Itoa(smallDiskBytes))
	return d
}

// fill has another file take all the room that is left, until free is called.
func (d smallDisk) fill() (free func()) {
	d.t.Helper()
	other := filepath.Join(d.path, "other")
	if err := os.WriteFile(other, make([]byte, smallDiskBytes), 0o600); !errors.Is(err, syscall.ENOSPC) {
		d.t.Fatal("the disk is not full:", err)
	}
	return func() {
		if err := os.Remove(other); err != nil {
			d.t.Fatal(err)
		}
	}
}

const noiseBytes = 30_000

// noise is a value that tells its number, and cannot be compressed.
func noise(number int) string {
	value := make([]byte, noiseBytes)
	_, _ = rand.NewChaCha8([32]byte{byte(number), byte(number >> 8)}).Read(value) // which does not fail
	return string(value)
}

// writeUntilFull sets keys from a number on until the backend has no room, and says how many there are then.
func (c client) writeUntilFull(keys int) int {
	c.t.Helper()
	for full := false; !full; keys++ {
		if keys > smallDiskBytes/noiseBytes {
			c.t.Fatal("no write is refused")
		}
		if strings.Contains(testkit.Ask(c.t, c, "SET", strconv.Itoa(keys), noise(keys)), "MISCONF") {
			break
		}
		full = strings.Contains(c.ask("DEBUG DEMOTE"), "there is no room")
	}
	c.expect("SET refused v", "no space left on device")
	c.expect("DEL none", "(integer) 0")
	c.expect("INFO storage", "storage_failing:1")
	return keys
}

// hasNoise wants so many keys with their noise, and no others.
func (c client) hasNoise(keys int) {
	c.t.Helper()
	c.expect("DBSIZE", "(integer) "+strconv.Itoa(keys))
	for number := range keys {
		if testkit.Must(c.t, c, "GET", strconv.Itoa(number)).Text() != noise(number) {
			c.t.Fatalf("key %d of %d has not the value that was acknowledged", number, keys)
		}
	}
}

func TestFullDisk(t *testing.T) {
	t.Parallel()
	eachReal(t, func(t *testing.T, name string) {
		t.Parallel()
		dir, keys := quickDir(t), 200
		disk := mountSmallDisk(t, dir)
		p := launch(t, name, dir)
		testkit.Load(t, p.Conn, keys, func(i int) []string { return []string{"SET", strconv.Itoa(i), noise(i)} })
		p.do("DEBUG DEMOTE")

		free := disk.fill()
		keys = p.writeUntilFull(keys)
		checkpoints := p.fact("storage_checkpoints_total") // now, since one may succeed in the reserve
		if n := p.during(loads, func() { p.hasNoise(keys) }); n < 200 {
			t.Errorf("%d values were read from the full disk", n)
		}
		free()
		p.await("SET 0 v NX", "(nil)")
		if p.fact("storage_checkpoints_total") == checkpoints {
			t.Error("writes are taken again without a checkpoint")
		}

		// It is killed with an acknowledged write that only the log has.
		free = disk.fill()
		keys = p.writeUntilFull(keys)
		p.Kill()
		p = launch(t, name, dir)
		p.hasNoise(keys)
		free()
		p.await("SET k v", "OK")
		p.do("DEBUG DEMOTE")
		p.Kill()
		mustSay(t, ": ok", "check", dir)
	})
}
