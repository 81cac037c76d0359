package doctor

import (
	"context"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/cgroup"
	"hyperkv/persist/disk"
)

// A Machine is the one on which the doctor runs.
type Machine struct {
	// Files is its root, of which proc and sys are read.
	Files fs.FS
	// Disk is where syncs are timed.
	Disk disk.Disk
	// Volume describes the file system of a folder.
	Volume func(dir string) (Volume, error)
	Now    func() time.Time
	// ClockKept says whether the kernel is being told the time.
	ClockKept func() (bool, error)
}

// A Volume is a file system.
type Volume struct {
	FreeBytes, TotalBytes int64
	InMemory              bool
}

// ThisMachine is the real one.
func ThisMachine() Machine {
	return Machine{Files: os.DirFS("/"), Disk: disk.OS{}, Volume: volumeOf, Now: time.Now, ClockKept: clockKept}
}

// text is what a file has; empty if it cannot be read.
func (m Machine) text(name string) string {
	text, _ := fs.ReadFile(m.Files, name)
	return strings.TrimSpace(string(text))
}

// number is what a file has, if that is one.
func (m Machine) number(name string) (n int64, ok bool) {
	n, err := strconv.ParseInt(m.text(name), 10, 64)
	return n, err == nil
}

func (m Machine) memory() fields { return parseFields(m.text("proc/meminfo"), "\n", ":") }

// has says that an address with a port is one of this machine.
func (Machine) has(address string) bool {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return false
	}
	if at.Addr().IsLoopback() || at.Addr().IsUnspecified() {
		return true
	}
	own, _ := net.InterfaceAddrs() // without them the server counts as elsewhere
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(at.Addr().AsSlice())
	})
}

// processFiles are the folder of a process in /proc.
type processFiles struct {
	Machine
	dir string
}

func (m Machine) ownProcess() *processFiles { return &processFiles{m, "proc/self"} }

// commandBytesMax is how much of its name the kernel keeps of a process.
const commandBytesMax = 15

// processOf finds a server that has an address of this machine; nil if the process with its ID is another one, as when
// the server is in a container or behind a tunnel.
func (m Machine) processOf(s *server) *processFiles {
	p := &processFiles{m, "proc/" + strconv.FormatInt(s.info.number("process_id"), 10)}
	executable := s.info["executable"]
	name := path.Base(executable)
	if m.text(p.dir+"/comm") == name[:min(len(name), commandBytesMax)] {
		return p
	}
	if target, err := fs.ReadLink(m.Files, p.dir+"/exe"); err == nil && target == executable { // it was started by a link
		return p
	}
	return nil
}

func (p *processFiles) status() fields { return parseFields(p.text(p.dir+"/status"), "\n", ":") }

// limit is a line of the process's limits, such as "open files"; 0 stands for none.
func (p *processFiles) limit(name string) (soft, hard int64) {
	_, rest, _ := strings.Cut(p.text(p.dir+"/limits"), "Max "+name+" ")
	if words := strings.Fields(rest); len(words) >= 2 {
		soft, _ = strconv.ParseInt(words[0], 10, 64)
		hard, _ = strconv.ParseInt(words[1], 10, 64)
	}
	return soft, hard
}

// room is the memory that the process may use, and whether a cgroup bounds that. It is 0 if it is not known.
func (p *processFiles) room() (bytes int64, ofCgroup bool) {
	total := p.memory().number("MemTotal")
	bytes = cgroup.LimitMemory(p.Files, p.dir, total)
	return bytes, bytes < total
}

func (p *processFiles) cgroups(controller string) []string {
	return cgroup.Dirs(p.Files, p.dir, controller)
}

// onMachine makes a check of one that reads what Linux knows of the machine and the process.
func onMachine(look func(*exam, *findings)) func(context.Context, *exam, *findings) {
	return func(_ context.Context, e *exam, f *findings) {
		switch {
		case e.process == nil:
			skipElsewhere(e, f)
		case e.process.text(e.process.dir+"/limits") == "":
			f.add(Skipped, "Needs the /proc of Linux.")
		default:
			look(e, f)
		}
	}
}

func skipElsewhere(e *exam, f *findings) {
	if e.server == nil {
		f.add(Skipped, "Needs a server that answers, or --no-server.")
	} else {
		f.add(Skipped, "Needs the doctor to run on the server's machine.")
	}
}

// skipWithoutSettings is for a check that cannot do without the settings.
func skipWithoutSettings(e *exam, f *findings) {
	if e.server == nil {
		skipElsewhere(e, f)
	} else {
		f.add(Skipped, "Needs the settings of the server.")
	}
}
