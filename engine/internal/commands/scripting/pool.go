package scripting

import (
	"cmp"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/cpu"

	"hyperkv/internal/lua/serial"
)

// A pool keeps machines for their next use. Each event loop has slots of its own, so that a script takes no lock and
// finds its machine in the cache of its core. The spare machines are for a loop with more scripts under way than slots.
// Safe for concurrent use: a script that has left its loop gives its machine back from another goroutine.
type pool struct {
	new   func() *machine
	loops []loopSlots
	// generation is raised by drop. A machine of an earlier generation is not used again.
	generation atomic.Uint64
	// json are the settings of cjson, which outlast a script as in Redis' one interpreter. They are nil until a script changes
	// one, immutable once published, and replaced under mu.
	json atomic.Pointer[serial.JSONSettings]

	_     cpu.CacheLinePad
	mu    sync.Mutex
	spare []*machine
}

type loopSlots struct {
	_        cpu.CacheLinePad
	machines [machinesPerLoop]atomic.Pointer[machine]
	_        cpu.CacheLinePad
}

const (
	// machinesPerLoop is how many machines a loop keeps. More than one is in use only while scripts of the loop's clients
	// take long, or run on other goroutines because their shards were busy.
	machinesPerLoop = 4
	// spareMachinesMax is how many more machines a pool keeps. Further ones are left to the collector.
	spareMachinesMax = 32
)

func (p *pool) init(loops int, newMachine func() *machine) {
	p.loops, p.new = make([]loopSlots, loops), newMachine
}

// take returns a machine for a script of a loop: see engine.ScriptRun.LoopNumber.
func (p *pool) take(loop int) *machine {
	m := p.takeOfLoop(loop)
	if shared := p.json.Load(); shared != nil {
		*m.json = *shared
	}
	m.jsonBefore = *m.json
	return m
}

func (p *pool) takeOfLoop(loop int) *machine {
	generation, slots := p.generation.Load(), &p.loops[loop%len(p.loops)].machines
	for i := range slots {
		if slots[i].Load() == nil {
			continue
		}
		if m := slots[i].Swap(nil); m != nil && m.generation == generation {
			return m
		}
	}
	return p.takeSpare()
}

// takeSpare returns a machine that belongs to no loop.
func (p *pool) takeSpare() (m *machine) {
	generation := p.generation.Load()
	p.mu.Lock()
	if last := len(p.spare) - 1; last >= 0 {
		m, p.spare[last], p.spare = p.spare[last], nil, p.spare[:last]
	}
	p.mu.Unlock()
	if m == nil || m.generation != generation {
		m = p.new()
		m.generation = generation
	}
	return m
}

// give takes a machine back from a script of a loop.
func (p *pool) give(loop int, m *machine) {
	if !p.reusable(m) {
		return
	}
	if *m.json != m.jsonBefore {
		p.shareJSON(m)
	}
	slots := &p.loops[loop%len(p.loops)].machines
	for i := range slots {
		if slots[i].CompareAndSwap(nil, m) {
			return
		}
	}
	p.giveSpare(m)
}

// shareJSON gives later scripts the settings of cjson that a script has changed. Scripts on other loops may have changed
// other settings meanwhile.
func (p *pool) shareJSON(m *machine) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.generation != p.generation.Load() {
		return
	}
	settings := *cmp.Or(p.json.Load(), &m.jsonBefore)
	settings.Adopt(&m.jsonBefore, m.json)
	p.json.Store(&settings)
}

func (p *pool) giveSpare(m *machine) {
	if !p.reusable(m) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.spare) < spareMachinesMax {
		p.spare = append(p.spare, m)
	}
}

// reusable ends the use of a machine. One in which a script was ended from outside is not used again.
func (p *pool) reusable(m *machine) bool {
	m.over()
	return m.fatal == nil && m.generation == p.generation.Load()
}

// drop forgets all machines, those in use too, and the settings of cjson.
func (p *pool) drop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.json.Store(nil) // first, or a machine of the new generation could keep them
	p.generation.Add(1)
	for i := range p.loops { // an idle loop would keep their memory
		for j := range machinesPerLoop {
			p.loops[i].machines[j].Store(nil)
		}
	}
	p.spare = nil
}
