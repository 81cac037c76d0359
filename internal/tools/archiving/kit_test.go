package archiving

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"hyperkv/internal/testkit"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
)

const patience = time.Minute

// A story is an operator with a data directory and an archive.
type story struct {
	*testing.T
	dir, archive string
	flags, env   []string // of each command on the archive
	server       *testkit.Server
	*testkit.Conn
}

func newStory(t *testing.T) *story {
	t.Parallel()
	root := t.TempDir()
	return &story{T: t, dir: filepath.Join(root, "data"), archive: filepath.Join(root, "archive"), env: []string{"HOME=" + root, "TMPDIR=" + root}}
}

// inBucket moves the archive to an S3 server on loopback, whose requests pass through.
func (s *story) inBucket(through func(w http.ResponseWriter, r *http.Request, next http.Handler)) {
	buckets := s3mem.New()
	s.must(buckets.CreateBucket("bucket"))
	next := gofakes3.New(buckets).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { through(w, r, next) }))
	s.Cleanup(server.Close)
	s.archive, s.flags = "s3://bucket/of/hyperkv", append(s.flags, "--s3-endpoint", server.URL, "--s3-region", "test")
	s.env = append(s.env, "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret")
}

func (s *story) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *story) serve(dir string, flags ...string) (*testkit.Server, *testkit.Conn) {
	s.Helper()
	program := testkit.Binary(s)
	server, err := testkit.LaunchServer(s, func(port int) testkit.ProcessSpec {
		own := []string{"--host", "127.0.0.1", "--port", strconv.Itoa(port), "--metrics-port", "0", "--data-dir", dir, "--worker-threads", "2"}
		return testkit.ProcessSpec{Program: program, Args: append(own, flags...), Dir: filepath.Dir(s.dir)}
	})
	s.must(err)
	c := testkit.Connect(s, server)
	s.awaitInfo(c, "\nloading:0")
	return server, c
}

func (s *story) awaitInfo(c *testkit.Conn, field string) {
	s.Helper()
	testkit.Eventually(s, field, func() bool { return strings.Contains(testkit.Must(s, c, "INFO").Text(), field) })
}

func (s *story) start(flags ...string) { s.server, s.Conn = s.serve(s.dir, flags...) }

func (s *story) kill() {
	s.must(s.server.Signal(syscall.SIGKILL))
	_, err := s.server.Wait(patience)
	s.must(err)
}

func (s *story) do(commands ...string) {
	s.Helper()
	for _, command := range commands {
		testkit.Must(s, s.Conn, strings.Fields(command)...)
	}
}

// command has no environment but that of the story, so that it finds nobody's credentials.
func (s *story) command(args ...string) testkit.ProcessSpec {
	return testkit.ProcessSpec{Args: append(args, s.flags...), Env: s.env, Dir: filepath.Dir(s.dir)}
}

func (s *story) succeeds(want string, args ...string) string {
	s.Helper()
	said, code := testkit.RunProcess(s, s.command(args...))
	if code != 0 || !strings.Contains(said, want) {
		s.Fatalf("%q: exit code %d\n%s\nwant %q", args, code, said, want)
	}
	return said
}

func (s *story) fails(want string, args ...string) string {
	s.Helper()
	said, code := testkit.RunProcess(s, s.command(args...))
	if code == 0 || !strings.Contains(said, want) {
		s.Fatalf("%q: exit code %d\n%s\nwant a failure with %q", args, code, said, want)
	}
	return said
}

func (s *story) backup(want string, flags ...string) string {
	s.Helper()
	return s.succeeds(want, append([]string{"backup", s.dir, "--to", s.archive}, flags...)...)
}

// increment is a backup that must not be a full one.
func (s *story) increment(flags ...string) {
	s.Helper()
	if said := s.backup("increment", flags...); strings.Contains(said, "full") {
		s.Fatal(said)
	}
}

// background starts a command that ends with the test. Its Log is whole, so offsets in it stay valid.
func (s *story) background(args ...string) *testkit.Process {
	spec := s.command(args...)
	spec.LogFile = filepath.Join(s.TempDir(), "log")
	return testkit.StartProcess(s, spec)
}

// endsWell waits for a command and wants exit code 0.
func (s *story) endsWell(p *testkit.Process) {
	s.Helper()
	if state, err := p.Wait(patience); err != nil || !state.Success() {
		s.Fatalf("%v, %v\n%s", state, err, p.Log())
	}
}

func (s *story) list() (all []Listed) {
	s.Helper()
	s.must(json.Unmarshal([]byte(s.succeeds("", "backup", "list", s.archive, "--json")), &all))
	return all
}

// restored is a server on what the archive gives, into an empty folder.
func (s *story) restored(flags ...string) (*testkit.Server, *testkit.Conn) {
	s.Helper()
	dir := s.TempDir()
	s.succeeds("all checksums and contents are right", append([]string{"restore", s.archive, dir}, flags...)...)
	server, c := s.serve(dir, "--worker-threads", "3", "--site-id", "0") // also a site's backup becomes a standalone server
	if log := server.Log(); strings.Contains(log, "had lost") || strings.Contains(log, "cut") {
		s.Errorf("the start finds fault:\n%s", log)
	}
	return server, c
}

// expect compares the key k of a restored server.
func (s *story) expect(value string, flags ...string) {
	s.Helper()
	server, c := s.restored(flags...)
	defer server.Stop()
	if have := testkit.Must(s, c, "GET", "k").Text(); have != value {
		s.Errorf("restored with %q: %q, want %q", flags, have, value)
	}
}

// awaitNoted returns the next second of which the server notes a time.
func (s *story) awaitNoted() string {
	s.Helper()
	var noted journal.Time
	next := time.Now().Unix() + 1
	testkit.Eventually(s, "a time", func() bool {
		noted, _ = journal.LastTime(disk.Reading{}, filepath.Join(s.dir, "journal"))
		return noted.Millis/1000 >= next
	})
	return second(noted.Millis)
}
