package storage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
	"hyperkv/persist/datadir"
)

// A pagedTrial gives the same random commands to a server that pages two lists and two streams, and to one without a backend.
type pagedTrial struct {
	*rand.Rand
	t            *testing.T
	paged, plain inside
	disk         *backendtest.Memory
	lastID       int
	mu           sync.Mutex // guards readsLeft, and the failure that follows from it
	readsLeft    int
	failed       int
	killed       int
}

// failAfter lets so many reads succeed before the disk fails, or all for -1.
func (r *pagedTrial) failAfter(reads int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.readsLeft = reads
	r.disk.FailReads(nil)
}

func (r *pagedTrial) beforeRead(backend.Table, backend.Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.readsLeft == 0 {
		r.disk.FailReads(errors.New("bad sector"))
	} else if r.readsLeft > 0 {
		r.readsLeft--
	}
}

const pagedTrialLimit = 4 << 20

// The values that are too small to be paged can exceed the limit together.
const tooMuchTogether = "OOM the values that the command needs do not fit"

func (r *pagedTrial) text() string {
	switch r.IntN(40) {
	case 0:
		return element(r.IntN(9), 5000+r.IntN(40_000))
	case 1, 2:
		return "rare" + strconv.Itoa(r.IntN(200))
	}
	return element(r.IntN(1e6), 40+200*r.IntN(3))
}

func (r *pagedTrial) integer(command string) int {
	return int(testkit.Must(r.t, r.plain, words(command)...).Int)
}

// fill makes each value larger than half of the limit, or larger than a sixteenth of it.
func (r *pagedTrial) fill() {
	var commands [][]string
	for key, least := range map[string]int{"0": 4000, "1": 1000} {
		for n := r.integer("LLEN list" + key); n < least; n++ {
			commands = append(commands, []string{"RPUSH", "list" + key, r.text()})
		}
		if r.integer("EXISTS stream"+key) == 0 {
			commands = append(commands, words("XGROUP CREATE stream"+key+" g 0 MKSTREAM"))
		}
		for n := r.integer("XLEN stream" + key); n < least; n++ {
			r.lastID++
			commands = append(commands, []string{"XADD", "stream" + key, strconv.Itoa(r.lastID), "f", r.text()})
		}
	}
	for _, s := range []inside{r.paged, r.plain} {
		testkit.Load(r.t, s.Conn, len(commands), func(i int) []string { return commands[i] })
	}
}

// pagedCommands have L and S for keys, # for a rank, % for a small count, @ for a text, ~ for a text that may be there,
// & for an ID that may be there, ^ for an ID near the beginning, and + for a new ID. END is LEFT or RIGHT.
var pagedCommands = strings.Split(`LPUSH L @ @;RPUSH L @ @;LPOP L;RPOP L;LPOP L %;RPOP L %;LMPOP 2 L L END COUNT %;BLPOP L list0 1;LINDEX L #;LSET L # @;`+
	`LRANGE L RANGE;LTRIM L % -%;LREM L 0 ~;LREM L -1 ~;LREM L 2 ~;LINSERT L BEFORE ~ @;LINSERT L AFTER ~ @;LPOS L ~ COUNT 0;LPOS L ~ RANK -1;`+
	`LMOVE L L END END;LMOVEM L L END END COUNT % BULK;LLEN L;EXPIRE L 99999;COPY list1 copy REPLACE;`+
	`XADD S + f @;XADD S MAXLEN LENGTH + f @;XADD S MINID ^ + g @;XADD S MAXLEN ~~ LENGTH ACKED + f @;XTRIM S MAXLEN ~~ LENGTH;XTRIM S MINID ^ DELREF;`+
	`XTRIM S MAXLEN LENGTH ACKED;XTRIM S MINID ~~ & LIMIT %;XRANGE S & ++ COUNT %;XREVRANGE S & - COUNT %;XREAD COUNT % STREAMS S &;XDEL S & & &;XDEL S RUN;`+
	`XDELEX S DELREF IDS 2 & ^;XACKDEL S g IDS 2 ^ &;XREADGROUP GROUP g ann COUNT 9 STREAMS S >;XREADGROUP GROUP g bob COUNT 9 STREAMS stream0 stream1 > >;`+
	`XREADGROUP GROUP g ann COUNT 3 STREAMS S &;XREADGROUP GROUP g eve COUNT 3 CLAIM 0 STREAMS S >;XGROUP SETID S g &;XCLAIM S g ann 0 & & FORCE;`+
	`XAUTOCLAIM S g bob 0 & COUNT 5;XNACK S g FAIL IDS 1 & FORCE;XINFO GROUPS S;XPENDING S g;XLEN S`, ";")

func (r *pagedTrial) command() (args []string) {
	list, stream := "list"+strconv.Itoa(r.IntN(2)), "stream"+strconv.Itoa(r.IntN(2))
	first := func() int {
		id, _, _ := strings.Cut(regexp.MustCompile(`\d+-0`).FindString(r.plain.ask("XRANGE "+stream+" - + COUNT 1")), "-")
		n, _ := strconv.Atoi(id)
		return n
	}
	anyID := func() int { from := first(); return from + r.IntN(r.lastID-from+1) }
	add := func(numbers ...int) {
		for _, n := range numbers {
			args = append(args, strconv.Itoa(n))
		}
	}
	for _, word := range strings.Fields(pagedCommands[r.IntN(len(pagedCommands))]) {
		switch word {
		case "L":
			args, list = append(args, list), "list"+strconv.Itoa(r.IntN(2))
		case "S":
			args = append(args, stream)
		case "#":
			add(r.IntN(r.integer("LLEN "+args[1]) + 1))
		case "RANGE":
			from := r.IntN(r.integer("LLEN "+args[1]) + 1)
			add(from, from+r.IntN(60))
		case "%":
			add(1 + r.IntN(60))
		case "-%":
			add(-1 - r.IntN(60))
		case "@":
			args = append(args, r.text())
		case "~":
			args = append(args, "rare"+strconv.Itoa(r.IntN(200)))
		case "&":
			add(anyID())
		case "^":
			add(first() + r.IntN(60))
		case "RUN": // whole blocks, and an ID that has gone with them
			from := anyID()
			for i := range 31 {
				add(from + i%30)
			}
		case "+":
			r.lastID++
			add(r.lastID)
		case "LENGTH":
			add(max(r.integer("XLEN "+stream)-r.IntN(60), 0))
		case "END":
			args = append(args, []string{"LEFT", "RIGHT"}[r.IntN(2)])
		case "~~", "++":
			args = append(args, word[:1])
		default:
			args = append(args, word)
		}
	}
	return args
}

// both runs a command on both servers.
func (r *pagedTrial) both(args ...string) { r.repeat(args, testkit.Ask(r.t, r.paged, args...)) }

// onFailingDisk runs a command while the disk fails after a few reads.
func (r *pagedTrial) onFailingDisk(args []string) {
	r.failAfter(r.IntN(4))
	got := testkit.Ask(r.t, r.paged, args...)
	if r.failAfter(-1); strings.Contains(got, "IOERR") {
		r.failed++
		return
	}
	r.repeat(args, got)
}

// repeat wants the same reply from the server without a backend, unless the command was refused.
func (r *pagedTrial) repeat(args []string, got string) {
	if strings.Contains(got, tooMuch) || strings.Contains(got, tooMuchTogether) {
		return
	}
	want := testkit.Ask(r.t, r.plain, args...)
	if slices.Contains(args, "CLAIM") { // which answers idle times, and delivers by them
		for _, s := range []inside{r.paged, r.plain} {
			s.do("XGROUP DESTROY "+args[len(args)-2]+" g", "XGROUP CREATE "+args[len(args)-2]+" g 0")
		}
	} else if got != want {
		r.t.Fatalf("%.40q:\n%.600s\nwant %.600s", args, got, want)
	}
}

// undone runs commands in a script that is killed.
func (r *pagedTrial) undone() {
	script := []string{"EVAL", "local at = 1 while at <= #ARGV do redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])) at = at + ARGV[at] + 1 end while true do end",
		"5", "list0", "list1", "stream0", "stream1", "copy"}
	last := [][]string{{"PING"}, {"DEL", "list0", "stream0"}, {"SET", "list0", "text"}, {"RENAME", "list1", "list0"}, {"RENAME", "stream1", "copy"},
		{"LTRIM", "list0", "2000", "2001"}, {"XTRIM", "stream0", "MAXLEN", "1"}, {"FLUSHALL"}}
	for i := range 8 {
		args := r.command()
		if i == 5 {
			args = last[r.IntN(len(last))]
		}
		script = append(append(script, strconv.Itoa(len(args))), args...)
	}
	a := r.paged.dial(r.t)
	defer a.Close()
	a.sendAll([][]string{script})
	reply := make(chan string, 1)
	go func() {
		v, err := a.Receive(patience)
		reply <- fmt.Sprint(v.String(), err)
	}()
	testkit.Eventually(r.t, "the script to run", func() bool { return len(reply) > 0 || strings.Contains(r.paged.ask("EXISTS list0"), "BUSY") })
	want := tooMuchTogether
	if len(reply) == 0 {
		r.paged.do("SCRIPT KILL")
		want = "killed"
		r.killed++
	}
	if got := <-reply; !strings.Contains(got, want) {
		r.t.Fatalf("%.40q:\n%s\nwant %s", script, got, want)
	}
}

func (r *pagedTrial) wantSame(s inside, when string) {
	for _, command := range []string{"DEBUG DIGEST", "XINFO GROUPS stream0", "XINFO GROUPS stream1", "XPENDING stream0 g"} {
		if got, want := s.ask(command), r.plain.ask(command); got != want {
			r.t.Fatalf("%s: %s: %s\nwant %s", when, command, got, want)
		}
	}
}

// saveWhileChanging wants a snapshot to have the data of its beginning, though a checkpoint pages more leaves out before it reads any.
func (r *pagedTrial) saveWhileChanging(dir string) {
	want, resume := r.plain.ask("DEBUG DIGEST"), make(chan struct{})
	sink := r.paged.holdSnapshot(resume)
	r.both([][]string{{"DEL", "list0"}, {"DEL", "stream0"}, {"RENAME", "list1", "list0"}, {"FLUSHALL"}, {"PING"}}[r.IntN(5)]...)
	r.fill()
	for range 60 {
		r.both(r.command()...)
	}
	r.fill()
	r.paged.checkpoint()
	close(resume)
	loaded := start(r.t, "memory", "appendonly=no")
	defer loaded.stop()
	sink.loadInto(r.t, loaded)
	loaded.expect("DEBUG DIGEST", want)
	r.paged.do("SAVE")
	copied := quickDir(r.t)
	must(r.t, os.CopyFS(filepath.Join(copied, datadir.Snapshots), os.DirFS(filepath.Join(dir, datadir.Snapshots))))
	_, name := pretend()
	restored := start(r.t, name, "data_dir="+copied, "appendonly=no", "worker_threads=2", fmt.Sprint("max_memory=", pagedTrialLimit))
	r.wantSame(restored, "restored")
	must(r.t, errors.Join(restored.stop(), os.RemoveAll(copied)))
}

func TestPagedValuesBehaveAsInMemory(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprint(shards, " shards"), func(t *testing.T) {
			seed, dir := testkit.Seed(t), quickDir(t)
			t.Log("seed", seed)
			disk, name := pretend()
			settings := []string{"data_dir=" + dir, "appendonly=no", fmt.Sprint("max_memory=", pagedTrialLimit), fmt.Sprint("worker_threads=", shards)}
			r := &pagedTrial{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, disk: disk, plain: start(t, "memory", "appendonly=no")}
			restart := func() {
				r.paged = start(t, name, settings...)
				r.paged.do("CONFIG SET busy-reply-threshold 1")
			}
			restart()
			r.failAfter(-1)
			disk.BeforeRead(r.beforeRead)
			leaves := int64(0)
			for round, end := 0, time.Now().Add(*length); round < 8 || time.Now().Before(end); round++ {
				r.fill()
				r.paged.checkpoint()
				for range 200 {
					switch n := r.IntN(100); {
					case n < 30:
						r.onFailingDisk(r.command())
					case n < 32:
						r.undone()
					case n < 35:
						r.paged.checkpoint()
					case n < 36:
						r.paged.do("DEBUG DEMOTE")
					default:
						r.both(r.command()...)
					}
				}
				r.wantSame(r.paged, "after a round")
				switch leaves += r.paged.fact(leafReads); round % 4 {
				case 1:
					r.saveWhileChanging(dir)
				case 2:
					r.both("RENAME", "list1", "copy")
					r.both("RENAME", "stream1", "copy")
				case 3:
					must(t, r.paged.stop())
					restart()
					r.wantSame(r.paged, "restarted")
				}
			}
			if t.Log(leaves, "leaves read,", r.failed, "commands failed,", r.killed, "scripts killed"); leaves < 1000 || r.failed < 10 || r.killed < 5 {
				t.Error("that is too few")
			}
		})
	}
}
