package doctor

import (
	"slices"
	"strings"

	"hyperkv/internal/quantity"
)

// What the kernel does with memory. The usual advice for Redis does not hold: HyperKV never forks, so no page is copied
// for a snapshot, and it asks for huge pages itself where they are full (shard/ds).

const hugePagesFile = "sys/kernel/mm/transparent_hugepage/enabled"

func checkHugePages(e *exam, f *findings) {
	const slower = "Random reads of a large dataset are slower without huge pages."
	p := e.process
	_, mode, _ := strings.Cut(p.text(hugePagesFile), "[")
	mode, _, _ = strings.Cut(mode, "]")
	switch {
	case mode == "":
		f.add(Skipped, "The kernel does not show transparent huge pages.")
	case e.settings != nil && e.settings.Text("disable-thp") == "yes":
		f.add(Note, "disable_thp keeps the data out of huge pages. "+slower).advise("Remove the setting, unless you have measured a gain: unlike Redis, HyperKV does not fork.")
	case mode == "never":
		f.add(Note, "Transparent huge pages are off. "+slower).advise("As root, run \"echo madvise > /%s\". Then only programs that request huge pages get them.", hugePagesFile)
	case p.status()["THP_enabled"] == "0":
		f.add(Note, "The parent process has disabled transparent huge pages for this process. "+slower).advise("Start the server without PR_SET_THP_DISABLE.")
	}
	memory := p.memory()
	if idle := (memory.number("HugePages_Free") - memory.number("HugePages_Rsvd")) * memory.number("Hugepagesize"); idle > 0 {
		f.add(Note, "%s are reserved as static huge pages, and unused. HyperKV cannot use that memory.", quantity.Bytes(idle)).
			advise("Lower vm.nr_hugepages, unless another program needs them.")
	}
	f.otherwise("The mode is %s. HyperKV uses huge pages only where they help, so there is no need to disable them.", mode)
}

const (
	// swappedBytesMax of a process may be in swap: it has about that much that it needed only to start.
	swappedBytesMax = 8 << 20
	// swappinessMax is up to where the kernel drops its page cache long before it swaps.
	swappinessMax = 10
)

func checkSwap(e *exam, f *findings) {
	const advice = "Keep the server out of swap (MemorySwapMax=0 in its unit, or sysctl -w vm.swappiness=1), and max_memory below what the machine has free."
	p := e.process
	swapped := p.status().number("VmSwap")
	swappiness, _ := p.number("proc/sys/vm/swappiness")
	barred := slices.ContainsFunc(p.cgroups("memory"), func(dir string) bool {
		return p.text(dir+"/memory.swap.max") == "0" || p.text(dir+"/memory.swappiness") == "0"
	})
	switch total := p.memory().number("SwapTotal"); {
	case e.server != nil && swapped > swappedBytesMax:
		f.add(Warning, "%s of the server's memory is swapped out. A command that needs that memory blocks its shard.", quantity.Bytes(swapped)).
			advise(advice + " For more data than memory, use a storage_backend.")
	case total == 0:
		f.add(OK, "The machine has no swap.")
	case barred:
		f.add(OK, "The cgroup does not swap.")
	case swappiness > swappinessMax:
		f.add(Note, "The machine has %s of swap, and vm.swappiness is %d: cold keys may be swapped out.", quantity.Bytes(total), swappiness).advise(advice)
	default:
		f.add(OK, "vm.swappiness is %d, so swap is a last resort.", swappiness)
	}
}

// strictOvercommit is the mode in which the kernel promises no more than it has.
const strictOvercommit = 2

func checkOvercommit(e *exam, f *findings) {
	p := e.process
	mode, ok := p.number("proc/sys/vm/overcommit_memory")
	if !ok {
		f.add(Skipped, "vm.overcommit_memory cannot be read.")
		return
	}
	if mode != strictOvercommit {
		f.add(OK, "vm.overcommit_memory is %d. HyperKV does not fork, so 0 is as good as 1.", mode)
		return
	}
	memory := p.memory()
	left, growth := max(memory.number("CommitLimit")-memory.number("Committed_AS"), 0), e.Config.MaxMemory
	if e.server != nil {
		growth = e.server.info.number("maxmemory")
	}
	unlimited := growth == 0
	if e.server != nil {
		growth -= e.server.info.number("used_memory")
	}
	level := Note
	if unlimited || left < growth {
		level = Warning
	}
	f.add(level, "vm.overcommit_memory is 2, and the kernel will commit %s more, including address space that is only reserved. "+
		"Beyond that, commands fail with OOM without triggering eviction, and a replica exits.", quantity.Bytes(left)).
		advise("As root, run \"sysctl -w vm.overcommit_memory=0\", or keep max_memory well below the commit limit (vm.overcommit_ratio).")
}
