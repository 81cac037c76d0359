//go:build linux

package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"hyperkv/internal/testkit"
)

// Rules of strace's, for inject.
const (
	failingSyncs  = "fsync,fdatasync:error=EIO"
	failingWrites = "pwrite64:error=EIO"
	noSpace       = "pwrite64,fallocate:error=ENOSPC"
	hangingDisk   = "pwrite64,fsync,fdatasync:delay_enter=600s"
	slowDisk      = "fsync,fdatasync:delay_enter=150ms"
	deathAtRename = "/^rename:signal=KILL"
)

// mountSmallDisk gives the node a file system that can be filled.
func (n *node) mountSmallDisk() {
	must(n.t, syscall.Mount("tmpfs", n.disk, "tmpfs", 0, "size=64m"))
	n.t.Cleanup(func() {
		if n.t.Failed() {
			_ = os.CopyFS(n.disk+"-data", os.DirFS(n.dataDir())) // if there is one
		}
		must(n.t, syscall.Unmount(n.disk, syscall.MNT_DETACH))
	})
}

func (n *node) fillerPath() string { return filepath.Join(n.disk, "filler") }

// fillSmallDisk takes all of its room until repairDisk.
func (n *node) fillSmallDisk() {
	f, err := os.OpenFile(n.fillerPath(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err == nil {
		defer f.Close()
		_, err = f.Write(make([]byte, 64<<20+1))
	}
	if !errors.Is(err, syscall.ENOSPC) {
		n.t.Fatalf("the disk of %v is not full: %v", n, err)
	}
}

// inject has system calls of the server follow a rule until repairDisk. That fails if the server has ended, or if
// the machine does not permit it.
func (n *node) inject(rule string) error {
	if n.server.ended() || !n.tracer.ended() {
		return errors.New("the server is down, or traced already")
	}
	calls, _, _ := strings.Cut(rule, ":")
	path := n.disk + ".strace"
	must(n.t, os.RemoveAll(path))
	n.mayEnd = n.mayEnd || rule != noSpace
	n.tracer = startProcess(n.t, path, "strace", "-f", "-e", "signal=none", "-e", "trace="+calls, "-e", "inject="+rule,
		"-p", strconv.Itoa(n.server.PID))
	var said []byte
	attached := false
	testkit.Poll(awaitPatience, func() bool {
		ended := n.tracer.ended() // asked first, so that all it has said is read
		said, _ = os.ReadFile(path)
		attached = bytes.Contains(said, []byte(" attached"))
		return attached || ended
	})
	if !attached {
		return fmt.Errorf("strace is not attached: %s", said)
	}
	return nil
}

// mustInject is for tests that are about the fault.
func (n *node) mustInject(rule string) {
	err := n.inject(rule)
	if err != nil && strings.Contains(err.Error(), "not permitted") {
		n.t.Skip(err)
	}
	must(n.t, err)
}

func (n *node) repairDisk() {
	n.tracer.kill()
	must(n.t, os.RemoveAll(n.fillerPath()))
}
