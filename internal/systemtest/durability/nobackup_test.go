package durability

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// bulky fills a server with what takes some room in a snapshot, however that is stored.
func bulky(t testing.TB, c *testkit.Conn, count int) {
	t.Helper()
	r := rand.New(rand.NewPCG(1, 2))
	value := make([]byte, 10_000)
	for i := range value {
		value[i] = byte(r.Uint32())
	}
	testkit.Load(t, c, count, func(i int) []string {
		return []string{"SET", "bulk:" + strconv.Itoa(i), strconv.Itoa(i) + string(value)}
	})
}

// Where there is no room for it, nothing is left that looks like a backup.
func TestBackupToFullDisk(t *testing.T) {
	small := systemtest.SmallDisk(t, "4m")
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "everysec", 2, "--snapshot-compression", "no")
	c := testkit.Connect(t, s)
	bulky(t, c, 800)
	dest := filepath.Join(small, "backup")
	systemtest.Fails(t, "no space left on device", "backup", dir, small)
	gone(t, filepath.Join(small, "backup.partial"))
	systemtest.Fails(t, "no space left on device", "backup", dir, dest)
	gone(t, dest)
	s.Kill()
	systemtest.Fails(t, "no space left on device", "backup", dir, dest)
	gone(t, dest)
	systemtest.Fails(t, "no space left on device", "restore", dir, filepath.Join(small, "data"))
	gone(t, filepath.Join(small, "data"))
	systemtest.Fails(t, "no space left on device", "restore", dir, small)
	gone(t, filepath.Join(small, "snapshots"))
	gone(t, filepath.Join(small, "restore.partial"))
}

// A backup that is killed leaves nothing under its name, and the next one takes over what it
// has left.
func TestBackupKilled(t *testing.T) {
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "everysec", 2, "--snapshot-compression", "no")
	c := testkit.Connect(t, s)
	bulky(t, c, 5000)
	dest := filepath.Join(t.TempDir(), "backup")
	killed := 0
	for try := 0; try < 20 && killed < 3; try++ {
		backup := testkit.StartProcess(t, testkit.ProcessSpec{Args: []string{"backup", dir, dest}})
		for len(systemtest.Files(t, dest+".partial", "snapshots/*.hks")) <= try%3 {
			if _, err := os.Stat(dest); err == nil {
				break
			}
			time.Sleep(time.Millisecond)
		}
		backup.Kill()
		if _, err := os.Stat(dest); err == nil { // it was faster
			systemtest.Checks(t, 0, dest, false)
			if err := os.RemoveAll(dest); err != nil {
				t.Fatal(err)
			}
			continue
		}
		killed++
		systemtest.Fails(t, "is a backup that was not completed", "restore", dest+".partial", dir+"-other")
	}
	if killed == 0 {
		t.Fatal("none was killed in time")
	}
	systemtest.Succeeds(t, "backup", dir, dest)
	if names := systemtest.Files(t, filepath.Dir(dest), "*"); len(names) != 1 {
		t.Errorf("there is %q", names)
	}
	testkit.Expect(t, systemtest.StartRestored(t, dest, 3), "(integer) 5000", "DBSIZE")
	testkit.Expect(t, c, "(integer) 5000", "DBSIZE")
}

// What is in the way is not touched.
func TestBackupMistakes(t *testing.T) {
	dir := saved(t, 2)
	there := t.TempDir()
	if err := os.WriteFile(filepath.Join(there, "mine"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(reason string, args ...string) { t.Helper(); systemtest.Fails(t, reason, args...) }
	f("no such file or directory", "backup", dir+"-none", filepath.Join(there, "x"))
	f(there+" is not empty", "backup", dir, there)
	f("not a directory", "backup", dir, filepath.Join(there, "mine"))
	f("have to be apart", "backup", dir, filepath.Join(dir, "backup"))
	f("no such file or directory", "backup", dir, filepath.Join(there, "no", "such"))
	f("there is no data in "+there, "backup", there, filepath.Join(t.TempDir(), "x"))
	f("have to be apart", "restore", dir, dir)
	f("there is no backup in "+there, "restore", there, filepath.Join(t.TempDir(), "x"))
	f(there+" is not empty: --force moves what is there aside", "restore", dir, there)
	occupied := filepath.Join(t.TempDir(), "x")
	if err := os.MkdirAll(filepath.Join(occupied+".partial", "photos"), 0o700); err != nil {
		t.Fatal(err)
	}
	f("is in the way, and is nothing that an interrupted backup has left: photos is in it", "backup", dir, occupied)
	if names := systemtest.Files(t, occupied+".partial", "*"); len(names) != 1 {
		t.Errorf("there is %q", names)
	}
	if names := systemtest.Files(t, there, "*"); len(names) != 1 {
		t.Errorf("there is %q", names)
	}
	// An empty folder is as good as none, and stays who it is.
	empty := t.TempDir()
	if err := os.Chmod(empty, 0o711); err != nil {
		t.Fatal(err)
	}
	systemtest.Succeeds(t, "restore", dir, empty)
	if info, err := os.Stat(empty); err != nil || info.Mode().Perm() != 0o711 {
		t.Errorf("%v %v", info, err)
	}
	systemtest.Checks(t, 0, empty, false, "a start would load snapshot 2 (1000 keys), and repeat 500 effects")
	systemtest.Succeeds(t, "backup", dir, t.TempDir())
}
