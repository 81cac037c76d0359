package archiving

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	_ "time/tzdata"

	"hyperkv/internal/testkit"
	"hyperkv/persist/archive"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
)

// The tool is killed at each of its writes in turn, once that has arrived. What was there stays, and the
// next backup needs no help. While one is at work, another is refused.
func TestKilledAtEachWrite(t *testing.T) {
	s := newStory(t)
	var writesLeft atomic.Int64
	reached := make(chan bool)
	s.inBucket(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodGet || writesLeft.Add(-1) != 0 {
			next.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(httptest.NewRecorder(), r)
		reached <- true
		<-r.Context().Done()
	})
	s.start("--aof-enabled", "no")
	s.do("SET k 0")
	s.backup("backup 1: full")
	for write := int64(1); ; write++ {
		s.do("INCR k")
		writesLeft.Store(write)
		backup := s.background("backup", s.dir, "--to", s.archive, "--keep-last", "1")
		ended := make(chan struct{})
		go func() {
			_, _ = backup.Wait(patience) // endsWell looks at the outcome
			close(ended)
		}()
		select {
		case <-reached:
		case <-ended:
			if s.endsWell(backup); write < 7 {
				t.Errorf("it has ended before write %d", write)
			}
			writesLeft.Store(0)
			s.expect(fmt.Sprint(write))
			return
		}
		if write == 2 {
			s.fails("another backup writes to "+s.archive, "backup", s.dir, "--to", s.archive)
		}
		s.must(backup.Signal(syscall.SIGKILL))
		<-ended
		s.succeeds(": ok", "backup", "verify", s.archive)
		s.backup("full", "--keep-last", "1")
	}
}

// A schedule outlives its server, copies what that has left, and keeps no new one from starting.
func TestScheduleWithoutServer(t *testing.T) {
	s := newStory(t)
	s.start()
	said := s.background("backup", s.dir, "--to", s.archive, "--cron", "@every 1s").Log
	testkit.Eventually(s, "a backup", func() bool { return strings.Contains(said(), "backup 1: full") })
	s.do("SET k last")
	s.server.Stop()
	stopped := len(said())
	testkit.Eventually(s, "a run that began afterwards", func() bool { return strings.Count(said()[stopped:], "was not reached") >= 2 })
	s.expect("last")
	s.start()
	before := len(said())
	s.do("SET k again")
	testkit.Eventually(s, "the next increment", func() bool { return strings.Contains(said()[before:], "backup 1: increment") })
}

func TestCommandLine(t *testing.T) {
	s := newStory(t)
	s.start("--aof-enabled", "no")
	s.do("SET k v")
	root := filepath.Dir(s.dir)
	to := func(flags ...string) []string { return append([]string{"backup", s.dir, "--to", s.archive}, flags...) }
	s.fails("say where the backup goes", "backup", s.dir)
	s.fails("--keep is for an archive", "backup", s.dir, "single", "--keep", "1d")
	s.fails("want a second or more", to("--keep", "-1d")...)
	s.fails("want a number from 1 on", to("--keep-last", "0")...)
	s.fails("want a size", to("--hold-log", "much")...)
	s.fails("never comes", to("--cron", "0 0 30 2 *")...)
	s.fails("by the variable TZ", to("--cron", "TZ=x")...)
	s.fails("--encryption-key-file", to("--encryption-key-file", "")...)
	s.fails("have to be apart", "backup", s.dir, "--to", filepath.Join(s.dir, "archive"))
	foreign := t.TempDir()
	s.must(os.Mkdir(filepath.Join(foreign, "photos"), 0o700))
	s.fails("neither empty nor an archive", "backup", s.dir, "--to", foreign, "--every", "1h")
	s.fails("there is no backup in", "backup", "verify", s.archive)
	s.fails("say what stays", "backup", "prune", s.archive)

	s.backup("backup 1: full")
	s.succeeds("backup 2: full", "backup", s.dir, s.archive)
	s.succeeds("backup 1 would be removed", "backup", "prune", s.archive, "--keep-last", "1", "--dry-run")
	s.succeeds("2       snapshot  0", "backup", "list", s.archive)
	s.fails("there is no backup 3", "restore", s.archive, "x", "--backup", "3")
	s.fails("hyperkv backup verify", "check", s.archive)
	objects, _ := filepath.Glob(filepath.Join(s.archive, "chains", "*", "*"))
	s.must(os.Truncate(objects[0], 10))
	if said := s.fails("backup 1: FAILED", "backup", "verify", s.archive); !strings.Contains(said, "backup 2: 1 key") {
		t.Error(said)
	}
	s.fails("is not what was written", "restore", s.archive, "x", "--backup", "1")
	if left, _ := filepath.Glob(filepath.Join(root, "[xh]*")); len(left) > 0 {
		t.Errorf("%q is left", left)
	}

	// Single backups, also of a directory that has the name of a command.
	s.succeeds("1 key", "backup", s.dir, "list")
	s.succeeds("list: ok", "backup", "verify", "list")
	s.fails("--at is for an archive", "restore", "list", "x", "--at", "@1")
	s.succeeds("1 key", "backup", "list", "one")
	s.succeeds("1 key", "backup", "./list", "two")
}

// Credentials come from flags, the environment or the file, in this order, and no message shows a secret.
func TestCredentials(t *testing.T) {
	s := newStory(t)
	var signed atomic.Value
	s.inBucket(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		signed.Store(r.Header.Get("Authorization"))
		next.ServeHTTP(w, r)
	})
	home := filepath.Dir(s.dir)
	f := func(id string, flags ...string) {
		t.Helper()
		s.fails("there is no backup in", append([]string{"backup", "list", s.archive}, flags...)...)
		if have := signed.Load().(string); !strings.Contains(have, "Credential="+id+"/") {
			t.Errorf("%q: signed as %s", flags, have)
		}
	}
	refused := func(want, place string, flags ...string) {
		t.Helper()
		if said := s.fails(want, append([]string{"backup", "list", place}, flags...)...); strings.Contains(said, "HUSH") {
			t.Error(said)
		}
	}
	s.must(os.Mkdir(filepath.Join(home, ".aws"), 0o700))
	s.must(os.WriteFile(filepath.Join(home, "secret"), []byte("HUSH\n"), 0o600))
	s.must(os.WriteFile(filepath.Join(home, ".aws", "credentials"), []byte(
		"[default]\naws_access_key_id=file\naws_secret_access_key=HUSH\n[other]\naws_access_key_id=profile\naws_secret_access_key=HUSH\n"), 0o600))
	f("flag", "--s3-access-key", "flag", "--s3-secret-key-file", "secret")
	f("id")
	f("profile", "--s3-profile", "other")
	s.env = s.env[:2]
	f("file")
	refused("there are no credentials", s.archive, "--s3-profile", "none")
	refused("no such file", s.archive, "--s3-access-key", "flag", "--s3-secret-key-file", "HUSH")
	refused("without a host or keys", "s3://id:HUSH@bucket/x")
	refused("does not have one key", s.archive, "--encryption-key-file", "secret")
	refused("in the place of the name", s.archive, "--encryption-key-file", "AGE-SECRET-KEY-1HUSH")
	refused("bucket does not exist", "s3://other")
}

// A clock that goes back ends the chain, and a second that there was twice is not guessed.
func TestClockGoesBack(t *testing.T) {
	dir := t.TempDir()
	var times []journal.Time
	var text []byte
	for i, millis := range []int64{100_000, 101_000, 50_000, 51_000} {
		times = append(times, journal.Time{Millis: millis, File: 1, Position: journal.Position{Generation: 1, Next: []uint64{uint64(i + 1)}}})
		line, _ := json.Marshal(times[i])
		text = fmt.Appendf(text, "%08x %s\n", crc32.ChecksumIEEE(line), line)
	}
	folder := filepath.Join(dir, "journal", "followers")
	if err := errors.Join(disk.OS{}.MakeDir(folder), os.WriteFile(filepath.Join(folder, "times-000000001.txt"), text, 0o600)); err != nil {
		t.Fatal(err)
	}
	e, err := archive.Edit(t.Context(), archive.Folder(t.TempDir()), nil, true)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close(t.Context())
	if err := e.Full(t.Context(), "a test", 100_000).Commit(nil, nil); err != nil {
		t.Fatal(err)
	}
	r := run{editor: e, resume: resume{Seen: times[0], At: times[0].Position}}
	r.Source.Dir = dir
	if unread, err := r.unread(); err != nil || len(unread) != 1 || r.broken != "the clock has gone back" {
		t.Errorf("%v %v %q", unread, err, r.broken)
	}

	chain := func(number, history int, from, to int64) archive.Chain {
		return archive.Chain{Number: number, History: history, Ranges: []archive.Range{{FromMillis: from, ToMillis: to}}}
	}
	chains := []archive.Chain{chain(1, 1, 10_500, 30_000), chain(2, 1, 28_500, 101_000), chain(3, 3, 50_000, 200_000), chain(4, 4, 200_500, 200_500)}
	f := func(at int64, want string) {
		t.Helper()
		c, err := chainAt(chains, at*1000)
		if have := fmt.Sprint(err); err == nil && fmt.Sprint(c.Number) != want || err != nil && (len(want) == 1 || !strings.Contains(have, want)) {
			t.Errorf("%d: %v %v, want %s", at, c, err, want)
		}
	}
	f(9, "no backup has")
	f(10, "1")
	f(28, "1")
	f(29, "2")
	f(70, "backups 2 and 3 both have")
	f(102, "3")
	f(200, "3")
	f(201, "no backup has")
}

// A second stands for its first moment that was seen.
func TestPositionAt(t *testing.T) {
	entry := func(changes ...change) archive.Entry {
		text, _ := json.Marshal(about{Changes: changes})
		return archive.Entry{About: text}
	}
	entries := []archive.Entry{entry(), entry(change{1500, 2001, []uint64{2}, ""}, change{5000, 6003, []uint64{6}, ""}), entry(change{6003, 6500, []uint64{7}, ""})}
	for at, want := range map[int64]string{1: "[] 1", 2: "[2] 2", 5: "[2] 2", 6: "[6] 2", 7: "[7] 3"} {
		last, count, err := changeAt(entries, at*1000)
		if next := last.Next; err != nil || fmt.Sprint(next, " ", count) != want {
			t.Errorf("%d: %v %d %v, want %s", at, next, count, err, want)
		}
	}
}

func TestParseTime(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"2026-03-02T09:00:00Z": "2026-03-02T09:00:00Z", "2026-03-02 10:00:00+01:00": "2026-03-02T09:00:00Z", "2026-03-02 10:00:00": "2026-03-02T09:00:00Z",
		"@1772442000": "2026-03-02T09:00:00Z", "2026-03-02T09:00:00.5Z": "fraction", "2026-10-25 02:30:00": "not one time", "2026-03-29 02:30:00": "not one time",
		"yesterday": "is no time", "": "is no time", "0001-01-01T00:00:00Z": "before 1970",
	} {
		at, err := ParseTime(text, berlin)
		if err == nil && second(at.UnixMilli()) != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v %v, want %s", text, at, err, want)
		}
	}
}
