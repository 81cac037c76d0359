package testkit

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/resp"
)

var update = flag.Bool("update", false, "rewrite what transcripts expect from the reference redis-server")

const (
	// replyPatience bounds the wait for a reply that the script expects.
	replyPatience = Patience

	// waitingPatience is how long a client must be silent to count as waiting.
	waitingPatience = 60 * time.Millisecond

	// updatePatience is the same where nobody has said yet what to expect.
	updatePatience = 300 * time.Millisecond

	// straggleFor is how long a block that is complete looks for replies too many.
	straggleFor = time.Millisecond

	// passEvery is how much time passes at once for a client that waits for a reply, where
	// time has to be passed.
	passEvery = 5 * time.Millisecond

	// mismatchesMax ends a script whose state no longer means anything.
	mismatchesMax = 5
)

// moduleFamilies are those that Redis has in modules. Their own tests play their transcripts.
var moduleFamilies = []string{"json", "search", "sketch", "suggest"}

// TranscriptFolders lists the folders of the engine in dir that have transcripts of
// commands, but for moduleFamilies. The test ends if those are fewer than there must be.
func TranscriptFolders(t testing.TB, dir string) (folders []string) {
	t.Helper()
	for _, pattern := range []string{"testdata", "*/testdata", "internal/commands/*/testdata"} {
		found, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, folder := range found {
			if scripts, _ := filepath.Glob(filepath.Join(folder, "*.txt")); len(scripts) > 0 && !slices.Contains(moduleFamilies, filepath.Base(filepath.Dir(folder))) {
				folders = append(folders, folder)
			}
		}
	}
	if len(folders) < 4 {
		t.Fatalf("only %q have transcripts", folders)
	}
	return folders
}

// TranscriptCommands are all commands in the transcripts of the folders: examples of what people send.
func TranscriptCommands(t testing.TB, folders ...string) (commands [][]string) {
	t.Helper()
	for _, folder := range folders {
		files, err := filepath.Glob(filepath.Join(folder, "*.txt"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			s, err := readScript(file)
			if err != nil {
				t.Fatal(err)
			}
			for i := range s.blocks {
				for _, step := range s.blocks[i].steps {
					if step.kind == stepCommand {
						commands = append(commands, step.args)
					}
				}
			}
		}
	}
	return commands
}

// RunTranscripts plays every script that matches the glob on every target, as
// subtests named target/script. Each script starts with an empty dataset and with
// fresh clients. With -update it first rewrites the scripts' expectations from the
// judge among the targets; see Redis.
func RunTranscripts(t *testing.T, glob string, targets ...Target) {
	t.Helper()
	files := findScripts(t, glob, targets)
	for _, target := range targets {
		playAll(t, files, target)
	}
}

// RunTranscriptsAtOnce is RunTranscripts on all targets at the same time, so each must be a server of
// its own. Playing is mostly waiting.
func RunTranscriptsAtOnce(t *testing.T, glob string, targets ...Target) {
	t.Helper()
	files := findScripts(t, glob, targets)
	var playing sync.WaitGroup
	for _, target := range targets {
		playing.Go(func() { playAll(t, files, target) })
	}
	playing.Wait()
}

// findScripts lists the scripts to be played, and with -update rewrites them.
func findScripts(t *testing.T, glob string, targets []Target) []string {
	t.Helper()
	files, err := filepath.Glob(glob)
	if err != nil {
		t.Fatal(err)
	}
	if len(files) == 0 {
		t.Fatalf("no script matches %s", glob)
	}
	if *update {
		updateScripts(t, files, targets)
	}
	return files
}

func playAll(t *testing.T, files []string, target Target) {
	t.Run(target.Name(), func(t *testing.T) {
		for _, file := range files {
			t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
				s, err := readScript(file)
				if err != nil {
					t.Fatal(err)
				}
				if !judgeOf(target).plays(s) {
					return
				}
				variant := variantOf(target)
				variant.skip(t, s)
				for _, mismatch := range play(t, s, target) {
					t.Error(mismatch)
				}
				if variant.After != nil {
					variant.After(t)
				}
			})
		}
	})
}

func updateScripts(t *testing.T, files []string, targets []Target) {
	judged := false
	for _, target := range targets {
		judge := judgeOf(target)
		if judge == nil {
			continue
		}
		judged = true
		for _, file := range files {
			s, err := readScript(file)
			if err != nil {
				t.Fatal(err)
			}
			if !judge.plays(s) {
				continue
			}
			if err := os.WriteFile(file, []byte(learn(t, s, target)), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	if !judged {
		t.Fatal("-update needs a judge among the targets")
	}
}

// A player plays one script on one target.
type player struct {
	t       *testing.T
	target  Target
	passer  timePasser // nil where time passes by itself
	update  bool
	clients map[string]*actor
	current string
	proto   int // of clients that connect from now on; 0 says nothing
	got     []string
	b       *block
	timing  timing
}

// An actor is one client of a script.
type actor struct {
	Client
	due int // replies that have not come yet
}

func newPlayer(t *testing.T, target Target, update bool) *player {
	t.Helper()
	p := &player{t: t, target: target, passer: passerOf(target), update: update, clients: map[string]*actor{}}
	t.Cleanup(p.close)
	if p.passer != nil {
		p.passer.PassTime(0) // it stands still from here on
	}
	p.flush()
	p.timing.last = time.Now()
	return p
}

func (p *player) close() {
	for _, a := range p.clients {
		a.Close()
	}
	clear(p.clients)
}

// play plays a script and returns what was not as expected. It begins again if time explains
// the first mismatch: see timing.go.
func play(t *testing.T, s *script, target Target) []string {
	t.Helper()
	for n := 1; ; n++ {
		mismatches, excuse := playOnce(t, s, target)
		if excuse == "" || n == attemptsMax {
			return mismatches
		}
		t.Log(mismatches[0])
		where, _, _ := strings.Cut(mismatches[0], ": on ")
		reportRetry(t, where+": "+excuse)
	}
}

// playOnce also returns how time explains the first mismatch, if it does. It plays on after that,
// because a script puts back the settings that it has changed.
func playOnce(t *testing.T, s *script, target Target) (mismatches []string, excuse string) {
	t.Helper()
	p := newPlayer(t, target, false)
	defer p.close()
	for i := range s.blocks {
		b := &s.blocks[i]
		if judgeOf(target).skips(b) {
			continue
		}
		p.play(b)
		if p.differs() {
			continue
		}
		ok, err := matchLines(b.want, p.got)
		if err != nil {
			t.Fatalf("%s:%d: %v", s.file, b.line, err)
		}
		if ok {
			continue
		}
		if len(mismatches) == 0 {
			excuse = p.timing.excuse()
		}
		mismatches = append(mismatches, fmt.Sprintf("%s:%d: on %s\n%s\nwant:\n%s\ngot:\n%s", s.file, b.line,
			target.Name(), indent(b.commands()), indent(b.want), indent(p.got)))
		if len(mismatches) == mismatchesMax {
			return append(mismatches, "too many mismatches, the rest means nothing"), excuse
		}
	}
	return mismatches, excuse
}

// learn plays a script on the judge and returns its text with what was seen as
// what is expected.
func learn(t *testing.T, s *script, judge Target) string {
	t.Helper()
	p := newPlayer(t, judge, true)
	lines := append([]string(nil), s.lines...)
	shift := 0 // lines that earlier blocks have grown by
	for i := range s.blocks {
		b := &s.blocks[i]
		if judgeOf(judge).skips(b) {
			continue
		}
		p.play(b)
		if p.differs() {
			continue
		}
		fresh := merge(b.want, p.got)
		at := b.wantFrom + shift
		lines = slices.Replace(lines, at, at+len(b.want), fresh...)
		shift += len(fresh) - len(b.want)
	}
	return strings.Join(lines, "\n") + "\n"
}

func (b *block) commands() []string {
	var lines []string
	for _, st := range b.steps {
		lines = append(lines, st.text)
	}
	return lines
}

func indent(lines []string) string {
	return "\t" + strings.Join(lines, "\n\t")
}

// flush empties the dataset before a script.
func (p *player) flush() {
	p.t.Helper()
	c := p.target.Dial(p.t)
	defer c.Close()
	v, err := c.Do("FLUSHALL")
	if err == nil {
		err = v.Err()
	}
	if err != nil {
		p.t.Fatalf("FLUSHALL on %s: %v", p.target.Name(), err)
	}
}

// play plays one block and leaves what the clients saw in p.got.
func (p *player) play(b *block) {
	p.t.Helper()
	p.b, p.got = b, nil
	p.timing.beginBlock()
	burst := isBurst(p.target)
	for i, st := range b.steps {
		switch st.kind {
		case stepClient:
			p.current = st.arg
			p.actor()
		case stepProto:
			p.proto = st.n
			p.silently("HELLO", strconv.Itoa(st.n))
		case stepDB:
			p.silently("SELECT", strconv.Itoa(st.n))
		case stepSleep:
			p.sleep(st.wait)
		case stepCommand:
			a := p.actor()
			p.timing.noteCommand(st.args)
			if err := a.Send(st.args...); err != nil && !IsClosed(err) {
				p.t.Fatalf("line %d: %v", st.line, err)
			}
			a.due++
			more := i+1 < len(b.steps) && b.steps[i+1].kind == stepCommand
			if !burst || !more {
				p.collect()
			}
		}
	}
	// A block that ends by naming a client, or by letting time pass, looks at what
	// came for a client that waited.
	if len(b.steps) == 0 || b.steps[len(b.steps)-1].kind != stepCommand {
		p.collect()
	}
	p.collectMore()
}

// actor returns the current client, connected.
func (p *player) actor() *actor {
	p.t.Helper()
	if a := p.clients[p.current]; a != nil {
		return a
	}
	a := &actor{Client: p.target.Dial(p.t)}
	p.clients[p.current] = a
	if p.proto != 0 {
		p.silently("HELLO", strconv.Itoa(p.proto))
	}
	return a
}

// silently runs a command that is part of the scenery, not of the story.
func (p *player) silently(args ...string) {
	p.t.Helper()
	a := p.actor()
	if a.due > 0 {
		p.t.Fatalf("%s as client %q, which waits for a reply", Quote(args...), p.current)
	}
	v, err := a.Do(args...)
	if err == nil {
		err = v.Err()
	}
	if err != nil {
		p.t.Fatalf("%s: %v", Quote(args...), err)
	}
}

// collect takes the replies that the current client is due, and notes that it
// waits when they do not come.
func (p *player) collect() {
	p.t.Helper()
	a := p.clients[p.current]
	if a == nil {
		return
	}
	for a.due > 0 {
		reply, ok := p.receive(a, p.patience())
		if a.due == 0 {
			return // the connection was closed
		}
		if !ok {
			for range a.due {
				p.got = append(p.got, waitingLine)
			}
			return
		}
		if reply {
			a.due--
		}
	}
}

// collectMore takes what arrives without having been asked for, as long as the
// script expects more lines, and then looks once for what it does not expect.
func (p *player) collectMore() {
	p.t.Helper()
	a := p.clients[p.current]
	if a == nil || a.due > 0 {
		return
	}
	unknown := p.update || p.differs() // how much will come
	for !unknown && len(p.got) < len(p.b.want) && !p.wantsAnyLines() {
		if _, ok := p.receive(a, replyPatience); !ok {
			return
		}
	}
	patience := straggleFor
	if unknown {
		patience = waitingPatience
	}
	for p.clients[p.current] == a {
		if _, ok := p.receive(a, patience); !ok {
			return
		}
	}
}

// differs says that the target is the judge or a Variant, and that it answers something else than the
// script says.
func (p *player) differs() bool {
	return judgeOf(p.target).differs(p.b) || variantOf(p.target).differs(p.b)
}

// receive notes the next thing that the client sees. It reports whether that was
// the reply to a command, and whether there was anything.
func (p *player) receive(a *actor, patience time.Duration) (reply, ok bool) {
	p.t.Helper()
	v, err := p.wait(a, patience)
	p.timing.noteWait(patience, err)
	switch {
	case err == nil:
		p.note(v)
		return answersCommand(v), true
	case errors.Is(err, os.ErrDeadlineExceeded):
		return false, false
	case IsClosed(err):
		// The next command of this client connects anew, as redis-cli does.
		p.got = append(p.got, closedLine)
		a.due = 0
		a.Close()
		delete(p.clients, p.current)
		return true, false
	default:
		p.t.Fatalf("client %q on %s: %v", p.current, p.target.Name(), err)
		return false, false
	}
}

// sleep lets time pass.
func (p *player) sleep(d time.Duration) {
	if p.passer != nil {
		p.passer.PassTime(d)
		p.timing.notePassed(d)
		return
	}
	time.Sleep(d)
	p.timing.noteStep(d)
}

// wait returns the next thing that the client sees. Time passes meanwhile on every target, so
// that a command can time out.
func (p *player) wait(a *actor, patience time.Duration) (resp.Value, error) {
	for p.passer != nil && patience > passEvery {
		v, err := a.Receive(passEvery)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return v, err
		}
		p.passer.MoveClock(passEvery)
		patience -= passEvery
	}
	return a.Receive(patience)
}

func (p *player) note(v resp.Value) {
	if p.b.order {
		v = sorted(v)
	}
	for _, line := range strings.Split(strings.TrimSuffix(v.String(), "\n"), "\n") {
		line = strings.TrimSuffix(line, "\r") // inside a verbatim string
		if strings.TrimSpace(line) == "" {
			line = blankLine
		}
		p.got = append(p.got, line)
	}
}

// patience is how long the next reply may take before the client counts as
// waiting: short where the script says that it will wait.
func (p *player) patience() time.Duration {
	switch {
	case p.wantsAnyLines():
		return replyPatience
	case len(p.got) < len(p.b.want) && p.b.want[len(p.got)] == waitingLine:
		return waitingPatience
	case p.update:
		return updatePatience
	default:
		return replyPatience
	}
}

func (p *player) wantsAnyLines() bool {
	for _, line := range p.b.want {
		if line == "..." {
			return true
		}
	}
	return false
}

// IsClosed reports whether an error says that the server ended the connection. It is reset, and has no
// end of file, if the server had not read everything.
func IsClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || isReset(err)
}
