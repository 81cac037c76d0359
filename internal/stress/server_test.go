//go:build linux

package stress

import (
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"hyperkv/internal/testkit"
)

const clientPort, sitePort, clusterPort, adminPort = "7411", "7511", "17411", "8080"

// A server is a host, its disk, and the processes that run there one after the other. Owned by the story's goroutine, but for the
// atomic fields and those that never change.
type server struct {
	world            *world
	site             *site
	name, host, disk string
	enter            []string
	program          string
	primary          *server // nil unless the server is a replica
	isRedis          bool

	process atomic.Pointer[testkit.Process] // nil while the server is down
	// isJudged says that the process runs the binary under test. isLost says that the server is gone for good.
	isJudged, isLost atomic.Bool
	// heldDiskBytes is how much the disk has grown while a slow reader held a snapshot open.
	heldDiskBytes atomic.Int64
	// holds counts the events that keep the server down.
	holds int
	// isStopping says that the process was sent SIGTERM, and hadFullDisk that an event has filled the disk.
	isStopping  bool
	hadFullDisk bool
	started     time.Time
	// exitedOnFullDisk says that a process has exited as exitAtFirstStart allows.
	exitedOnFullDisk bool
	// incompleteKeys are those of which the server's import has left something out.
	incompleteKeys []string
	// told is closed once the server has taken the operator's last command.
	told chan struct{}
}

func (s *server) String() string  { return s.name }
func (s *server) address() string { return s.host + ":" + clientPort }
func (s *server) dataDir() string { return filepath.Join(s.disk, "data") }
func (s *server) logPath() string { return filepath.Join(s.world.dir, s.name+".log") }

func (s *server) flags() []string {
	w := s.world
	flags := []string{"--bind", s.host, "--port", clientPort, "--protected-mode", "no", "--enable-debug-command", "yes"}
	if s.primary != nil {
		flags = append(flags, "--replicaof", s.primary.host+" "+clientPort)
	}
	if s.isRedis {
		return append(flags, "--dir", s.disk, "--save", "")
	}
	flags = append(flags, "--data-dir", s.dataDir(), "--metrics-host", s.host, "--metrics-port", adminPort, "--enable-profiling")
	if s.site == nil {
		return append(flags, "--site-id", "0") // the spare may be given a site's backup
	}
	flags = append(flags, "--max-memory", itoa(int(w.limitBytes())), "--worker-threads", itoa(w.number("shards")))
	for _, c := range w.choices {
		flags = append(flags, strings.Fields(c.flags)...)
	}
	if w.has("tenant") {
		flags = append(flags, "--database-limits", fmt.Sprintf("db=%d maxmemory=%d", w.database, w.quotaBytes()))
	}
	if w.has("few-connections") {
		flags = append(flags, "--max-connections", itoa(fewConnections))
	}
	if w.has("sites") {
		flags = append(flags, "--site-id", itoa(s.site.number), "--site-peers", w.peersOf(s.site))
	}
	if s.site.isCluster {
		// All nodes share a few cores with their clients, which the default election timeout does not allow for.
		flags = append(flags, "--enable-clustering", "--node-id", s.name, "--join", strings.Join(hostsOf(s.site.servers[:3]), ","),
			"--cluster-shards", itoa(w.number("shards")), "--cluster-proxy", "all", "--cluster-election-timeout", "1500",
			fmt.Sprint("--cluster-allow-cross-slot=", w.has("cross-slot")))
	}
	return flags
}

// supervise starts the server if it is down without a reason, as systemd would.
func (s *server) supervise() {
	if p := s.process.Load(); p != nil && !p.Running() {
		s.kill()
	}
	if s.process.Load() == nil && s.holds == 0 && !s.isLost.Load() && time.Since(s.started) > time.Second {
		s.world.history.Println("start", s, s.flags())
		s.world.disturb()()
		s.isJudged.Store(s.site != nil && s.program == *binary)
		s.started, s.isStopping = time.Now(), false
		p := testkit.StartProcess(s.world.t, testkit.ProcessSpec{Under: s.enter, Program: s.program, Args: s.flags(),
			Env: []string{}, LogFile: s.logPath(), CallerStops: true})
		if s.process.Store(p); s.isJudged.Load() {
			s.world.watchers.Go(func() { s.watchStart(p) })
		}
	}
}

func (s *server) signal(signal syscall.Signal) {
	if p := s.process.Load(); p != nil {
		_ = p.Signal(signal) // fails only when it is gone already
	}
}

func (s *server) terminate() {
	s.isStopping = true
	s.signal(syscall.SIGTERM)
}

var namesFullDisk = regexp.MustCompile(`(?i)no space|no room|is full`)

// kill also judges a process that has ended by itself.
func (s *server) kill() {
	w, p := s.world, s.process.Swap(nil)
	if p == nil {
		return
	}
	mayExit := s.hadFullDisk && w.has(exceptions[exitAtFirstStart].in)
	isOtherProgram := s.site != nil && !s.isJudged.Load() // Redis, or the last release
	if !p.Running() && !s.isStopping && !isOtherProgram {
		text := strings.TrimSpace(p.Log())
		mayExit = mayExit && namesFullDisk.MatchString(text[max(0, len(text)-4096):])
		if mayExit {
			s.exitedOnFullDisk = true
		}
		lastLine, locked := text[strings.LastIndex(text, "\n")+1:], exceptions[exitOnLock]
		if !mayExit && (!w.has(locked.in) || !strings.Contains(lastLine, locked.sentence)) {
			w.report(exited, "%v, %v: %s", s, p.State(), text[max(0, len(text)-300):])
		}
	}
	state := p.Kill()
	w.history.Println("ended", s, state)
	if s.site != nil && s.primary == nil && (w.has("neither") || w.has("snapshots") && !state.Success()) {
		w.doubt(unsaved, s.site, 0)()
	}
}

// stop ends the server by SIGTERM.
func (s *server) stop() {
	if p := s.process.Load(); p != nil {
		if !s.isStopping {
			s.terminate()
		}
		if _, err := p.Wait(testkit.Patience); err != nil {
			s.world.report(ignoresSIGTERM, "%v: %v", s, err)
		}
		s.kill()
	}
}

var web = http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: replyPatience}

// ready returns why /readyz fails.
func (s *server) ready() error {
	if s.isRedis {
		return s.ask("PING").err
	}
	_, err := s.page("/readyz")
	return err
}

// page returns a page of the admin port.
func (s *server) page(path string) ([]byte, error) {
	request, _ := http.NewRequestWithContext(s.world.ctx, http.MethodGet, "http://"+s.host+":"+adminPort+path, nil) // the URL is valid
	response, err := web.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", path, strings.TrimSpace(string(body)))
	}
	return body, err
}

// proc returns a file of the process in /proc, which is empty while the server is down. So are the figures below.
func (s *server) proc(name string) string {
	p := s.process.Load()
	if p == nil {
		return ""
	}
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.PID, name))
	return string(text)
}

func (s *server) anonymousBytes() int64 {
	n, _ := numberIn(s.proc("status"), "RssAnon")
	return n * kib
}

func (s *server) cpu() time.Duration {
	var user, system time.Duration
	_, rest, _ := strings.Cut(s.proc("stat"), ") ")
	if fields := strings.Fields(rest); len(fields) > 12 {
		_, _ = fmt.Sscan(fields[11]+" "+fields[12], &user, &system)
	}
	return (user + system) * 10 * time.Millisecond
}

func (s *server) diskBytes() (sum int64) {
	_ = filepath.Walk(s.dataDir(), func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // files come and go
			sum += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return sum
}

func (s *server) checkLog() {
	text, _ := os.ReadFile(s.logPath()) // none if the server has never run
	for alarm, symptom := range map[string]symptom{"panic: ": crashed, "fatal error: ": crashed, "SIGSEGV": crashed, "DATA RACE": crashed,
		"replica differs": copiesDiffer, "a partition differs": copiesDiffer, "a change of another site was refused": copiesDiffer} {
		if _, after, found := strings.Cut(string(text), alarm); found {
			s.world.report(symptom, "%v: %s%.300s", s, alarm, after)
		}
	}
}

func hostsOf(servers []*server) (hosts []string) {
	for _, s := range servers {
		hosts = append(hosts, s.host)
	}
	return hosts
}

func remaining(servers []*server) []*server {
	return slices.DeleteFunc(slices.Clone(servers), func(s *server) bool { return s.isLost.Load() })
}
