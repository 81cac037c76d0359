//go:build linux

package stress

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// An application uses servers as a program would, and judges them in its own terms.
type application struct {
	// step is one round of a worker. After an error the worker pauses, and goes on.
	step func(*worker) error
	// check reports what is wrong with the data at rest. It changes nothing, and returns an error if it cannot read.
	check func(*connection) error
	// probe returns a request for one item, for law 6. It may be nil.
	probe func(id int) command
	// hasMembers says that the probe reads a few members of a hash, set or sorted set.
	hasMembers bool
	// unexported returns the keys that have state for which an export has no form. It may be nil.
	unexported func(*connection) ([]string, error)
	// query is what a bystander asks besides GET. It may be nil.
	query command
	// workers is how many connect to each server, 1 unless set. If they block, the end of the load interrupts them.
	workers int
	blocks  bool
}

// A workload is an application in a world. Safe for concurrent use once the application has been made.
type workload struct {
	application
	tally
	world *world
	name  string
	// itemBytes is the size of a value, which an application may change while it is made.
	itemBytes, collections int
	prefix                 string
	// takesNoRoom says that the items are changes of a few keys.
	hasTTLs, takesNoRoom bool
	// reservedBytes is what the application takes at once, whatever its items.
	reservedBytes int64
	// answers counts the writes that were acknowledged, or refused by a full server.
	answers  atomic.Int64
	errors   sync.Map // the beginnings of those that the history has
	ownItems sync.Map // by server, the *[]int that its worker has added and not removed
}

func (w *world) addWorkload(c choice) {
	l := &workload{world: w, name: c.name, itemBytes: w.number("value"), collections: w.number("collections"), prefix: c.name + ":"}
	if w.has("hot") {
		l.prefix += "{hot}"
	}
	l.application = c.start(l)
	w.workloads = append(w.workloads, l)
}

func (l *workload) key(id int) string        { return l.prefix + itoa(id) }
func (l *workload) collection(id int) string { return l.key(id % l.collections) }

// noise is printable, and hardly compresses.
var noise = sync.OnceValue(func() string {
	random := make([]byte, 24*mib)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // never fails
	return base64.StdEncoding.EncodeToString(random)
})

// valueOf begins with the item's number.
func valueOf(id, size int) string {
	head, at := itoa(id)+":", id*1_299_709%(len(noise())-size)
	return head + noise()[at:at+max(0, size-len(head))]
}

func (l *workload) value(id int) string { return valueOf(id, l.itemBytes) }

// idOf returns the number of a value, and reports a value that no client has written.
func (l *workload) idOf(value string) (int, bool) {
	head, _, _ := strings.Cut(value, ":")
	id, err := strconv.Atoi(head)
	if all, _, _ := l.counts(); err != nil || id < 0 || id >= all || value != l.value(id) {
		l.world.report(damaged, "%s has %.60q", l.name, value)
		return 0, false
	}
	return id, true
}

// batch is how many items a pipeline has.
func (l *workload) batch() int { return min(max(mib/2/l.itemBytes, 1), 100) }

// bytesOf estimates the size of so many items, with their names.
func (l *workload) bytesOf(items int) int64 { return int64(items) * int64(l.itemBytes+40) }

// mayBeEvicted reports whether law 1 lets the items go.
func (l *workload) mayBeEvicted() bool { return l.world.mayHaveEvicted(l.hasTTLs) }

// judge applies laws 1 and 2 to some items. The workers have ended.
func (l *workload) judge(at *server, ids []int, found map[int]bool) {
	var missing, back, twice []int
	for _, id := range ids {
		switch fate := l.world.fateOf(l.items[id]); {
		case fate == present && !found[id]:
			missing = append(missing, id)
		case fate == absent && found[id]:
			back = append(back, id)
		case l.items[id].isTakenTwice && l.world.fateOf(item{removed: l.items[id].removed}) == absent:
			twice = append(twice, id)
		}
	}
	if len(missing) <= l.unnamedRemovals || l.mayBeEvicted() {
		missing = nil
	}
	for symptom, wrong := range map[symptom][]int{vanished: missing, returned: back, deliveredTwice: twice} {
		if len(wrong) > 0 {
			l.world.report(symptom, "%d of %d items of %s at %v, such as %d: %+v", len(wrong), len(ids), l.name, at, wrong[0], l.items[wrong[0]])
		}
	}
}

// sample returns the numbers of about so many items at most, one collection after the other.
func (l *workload) sample(most int) (ids []int) {
	all, _, _ := l.counts()
	r := rand.New(rand.NewPCG(l.world.seed, 0))
	for first := range l.collections {
		for id := first; id < all; id += l.collections {
			if r.IntN(all) < most {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// A load is a period in which the applications work.
type load struct {
	ctx     context.Context
	cancel  func()
	running sync.WaitGroup
	// shareBytes is how much each application tries to store.
	shareBytes int64
}

func (w *world) beginLoad(targetBytes int64) {
	w.load = &load{shareBytes: targetBytes / int64(len(w.workloads))}
	w.load.ctx, w.load.cancel = context.WithCancel(w.ctx)
	for _, s := range w.members() {
		if s.primary == nil {
			w.startWorkers(s)
		}
	}
}

func (w *world) endLoad() {
	if w.load != nil {
		w.load.cancel()
		w.load.running.Wait()
		w.load = nil
	}
}

// A worker is one client of an application, at one server. It never waits for an operator. Owned by its goroutine.
type worker struct {
	*connection
	*workload
	load   *load
	number int
	rand   *rand.Rand
	// refusedSince is, by command, since when each one was refused without a cause.
	refusedSince map[string]time.Time
}

func (w *world) startWorkers(s *server) {
	for _, l := range w.workloads {
		for number := range max(l.workers, 1) {
			k := &worker{s.connect(w.ctx), l, w.load, number, rand.New(rand.NewPCG(w.seed, uint64(w.now()))), map[string]time.Time{}}
			if l.blocks {
				k.ctx = w.load.ctx
			}
			w.load.running.Go(k.work)
		}
	}
}

func (k *worker) work() {
	defer k.close()
	for k.load.ctx.Err() == nil && !k.server.isLost.Load() {
		err := k.dial()
		if err == nil {
			err = k.step(k)
		}
		if err != nil {
			if _, isKnown := k.errors.LoadOrStore(fmt.Sprintf("%v %.16s", k.server, err), true); !isKnown {
				k.world.history.Println(k.name, "at", k.server, err)
			}
			sleep(k.load.ctx, time.Duration(20+10*k.number)*time.Millisecond)
		}
	}
}

// write sends a pipeline, and returns what the client knows of each command.
func (k *worker) write(commands ...command) ([]reply, []write) {
	k.world.commands.Add(int64(len(commands)))
	sent := k.world.now()
	replies := k.pipeline(commands...)
	writes, answered := make([]write, len(replies)), k.world.now()
	for i, r := range replies {
		r = r.withItemRefusal()
		if replies[i] = r; !errors.Is(r.err, errNotSent) {
			writes[i] = write{site: k.server.site.number, sent: sent}
		}
		if r.err == nil {
			writes[i].acknowledged = answered
		}
		k.judgeRefusal(commands[i][0], r)
		if r.err == nil || r.saysFull() {
			k.answers.Add(1)
		}
	}
	return replies, writes
}

// add adds new items, and returns those that were acknowledged. In the pipeline, the commands of prepare precede each item's add.
func (k *worker) add(count int, add func(id int) command, prepare ...func(id int) command) (added []int, err error) {
	ids := k.newItems(count)
	var commands []command
	for _, id := range ids {
		for _, step := range prepare {
			commands = append(commands, step(id))
		}
		commands = append(commands, add(id))
	}
	replies, writes := k.write(commands...)
	for i, id := range ids {
		at := i*(len(prepare)+1) + len(prepare)
		if k.noteAdded(id, writes[at]); replies[at].err == nil {
			added = append(added, id)
		}
	}
	return added, firstError(replies)
}

// wantsToRemove lets the data grow to the application's share, and then turn over.
func (k *worker) wantsToRemove() bool {
	_, live, _ := k.counts()
	if k.bytesOf(live) > k.load.shareBytes {
		return k.rand.IntN(10) > 0 // the worker may have nothing to remove
	}
	return k.rand.IntN(6) == 0
}

func commandsFor(ids []int, of func(id int) command) (commands []command) {
	for _, id := range ids {
		commands = append(commands, of(id))
	}
	return commands
}
