package testkit

import (
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"

	"hyperkv/internal/invariant"
)

// ServerOptions say how a HyperKV under test is to be started.
type ServerOptions struct {
	Shards int               // and as many event loops, unless Flags say otherwise
	Inline bool              // whether a loop may run another shard's batch itself
	Uring  bool              // netio_engine is uring, where the machine has it, and not auto
	Flags  map[string]string // more settings by flag name, without dashes
}

// Engine is the netio_engine.
func (o ServerOptions) Engine() string {
	if o.Uring && uringRefusal() == nil {
		return "uring"
	}
	return "auto"
}

// A Starter starts a HyperKV for a test and returns where it listens. The server
// ends with the test.
type Starter func(t testing.TB, opts ServerOptions) (network, addr string)

// Matrix starts a HyperKV for every arrangement in which transcripts must agree:
// 1, 2 and 7 shards, each with and without inline runs, and 7 once more with every
// block sent as one burst. That one and those of 2 shards read and answer by io_uring.
func Matrix(t testing.TB, start Starter) []Target {
	t.Helper()
	var targets []Target
	next := func(name string, opts ServerOptions) Target {
		if opts.Uring {
			name += ", uring"
		}
		network, addr := start(t, opts)
		return Address(name, network, addr)
	}
	for _, shards := range []int{1, 2, 7} {
		for _, inline := range []bool{true, false} {
			name := fmt.Sprintf("%d shards", shards)
			if !inline {
				name += ", no inline"
			}
			targets = append(targets, next(name, ServerOptions{Shards: shards, Inline: inline, Uring: shards == 2}))
			if inline && shards > 2 {
				targets = append(targets, Burst(next(name, ServerOptions{Shards: shards, Inline: inline, Uring: true})))
			}
		}
	}
	return targets
}

// BinaryStarter starts the real binary, as an operator would.
func BinaryStarter(t testing.TB, opts ServerOptions) (network, addr string) {
	t.Helper()
	flags := []string{
		"--worker-threads", strconv.Itoa(opts.Shards),
		"--event-loops", strconv.Itoa(opts.Shards),
		"--shard-inline=" + strconv.FormatBool(opts.Inline),
		"--netio-engine", opts.Engine(),
	}
	for name, value := range opts.Flags {
		flags = append(flags, "--"+name+"="+value)
	}
	s := StartBinary(t, flags...)
	return s.Network, s.Addr
}

// StartBinary builds HyperKV once, starts it on a free loopback port with an empty
// data directory and no admin port, and waits until it answers PING. Later flags
// win over these.
func StartBinary(t testing.TB, flags ...string) *Server {
	t.Helper()
	s, err := LaunchBinary(t, nil, flags...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// LaunchBinary is StartBinary for a server that may end before it answers, which is
// an error then. For under, see ProcessSpec.Under.
func LaunchBinary(t testing.TB, under []string, flags ...string) (*Server, error) {
	t.Helper()
	path, dir := Binary(t), t.TempDir() // a port is chosen only after the build
	return LaunchServer(t, func(port int) ProcessSpec {
		own := []string{"serve", "--host", "127.0.0.1", "--port", strconv.Itoa(port), "--metrics-port", "0", "--data-dir", dir}
		return ProcessSpec{Under: under, Program: path, Args: slices.Concat(own, flags), Dir: dir}
	})
}

var builtBinary struct {
	once sync.Once
	path string
	err  error
}

// Binary builds cmd/hyperkv once per test process and returns its path. The binary
// watches for races and checks invariants when the test does.
//
// The file lies in a directory of this user under the system's temporary one and
// is replaced by rename, so that packages tested at the same time can share it:
// the name always leads to a whole binary built from this tree.
func Binary(t testing.TB) string {
	t.Helper()
	Slow(t)
	DependOnTree(t)
	builtBinary.once.Do(func() { builtBinary.path, builtBinary.err = BuildBinary() })
	if builtBinary.err != nil {
		t.Fatal(builtBinary.err)
	}
	return builtBinary.path
}

// BuildBinary is Binary for a TestMain, and builds at each call. The tests must call DependOnTree.
func BuildBinary() (string, error) {
	dir, err := binaryDir()
	if err != nil {
		return "", err
	}
	fresh, err := os.CreateTemp(dir, "build-*")
	if err != nil {
		return "", err
	}
	defer os.Remove(fresh.Name()) // gone already when the rename below went well
	if err := fresh.Close(); err != nil {
		return "", err
	}
	// Several working trees may be tested at the same time.
	tree, err := moduleRoot()
	if err != nil {
		return "", err
	}
	id := fnv.New32a()
	id.Write([]byte(tree))
	args, tags := []string{"build", "-o", fresh.Name()}, "poll_opt" // as the Makefile builds it
	if RaceEnabled {
		tags = "" // gnet's poller would fail the checks of pointers that come with it
	}
	name := fmt.Sprintf("hyperkv-%08x", id.Sum32())
	if RaceEnabled {
		args, name = append(args, "-race"), name+"-race"
	}
	if invariant.Enabled {
		tags, name = tags+",invariants", name+"-invariants"
	}
	if hasRocksDB {
		tags, name = tags+",rocksdb", name+"-rocksdb"
	}
	if binding := LMDBTag(); binding != "" {
		tags, name = tags+","+binding, name+"-"+binding
	}
	args = append(args, "-tags", tags)
	// go build does not link again if what it is to write over is up to date.
	path := filepath.Join(dir, name)
	if last, err := os.ReadFile(path); err == nil {
		if err := errors.Join(os.WriteFile(fresh.Name(), last, 0), os.Chmod(fresh.Name(), 0o755)); err != nil {
			return "", err
		}
	}
	out, err := exec.Command("go", append(args, "hyperkv/cmd/hyperkv")...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("build hyperkv: %w\n%s", err, out)
	}
	return path, os.Rename(fresh.Name(), path)
}

// binaryDir makes the directory in which the built binaries lie.
func binaryDir() (string, error) {
	dir := filepath.Join(os.TempDir(), fmt.Sprintf("hyperkv-testkit-%d", os.Getuid()))
	if err := os.Mkdir(dir, 0o700); err != nil && !os.IsExist(err) {
		return "", err
	}
	// Others may write to the temporary directory too: what is run must be ours.
	if info, err := os.Lstat(dir); err != nil {
		return "", err
	} else if !info.IsDir() || info.Mode().Perm() != 0o700 || !ownedByUs(info) {
		return "", fmt.Errorf("%s is not a private directory of this user", dir)
	}
	return dir, nil
}
