package comparison

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/bench/internal/generator"
)

// A disk sweep is a Sweep of servers that have ten times as much data as memory. Each dataset
// is loaded into new servers, a slice of the keys in each turn, and then read. All its loads count as main paths.

// A diskDataset is keys of about DiskValueBytes each.
type diskDataset struct {
	name, write string
	valueBytes  int // of each __rand_data__
	reads       []string
	// connections and pipeline are those of the loading; 0 connections are the plan's.
	connections, pipeline int
	// coldPercents are the parts of the files that are out of the page cache in further loads.
	coldPercents []int
}

const (
	DiskValueBytes = 1000
	// diskMemoryParts is the part of the data's size that a server may use of memory, but no less than diskMemoryBytesMin.
	diskMemoryParts, diskMemoryBytesMin = 10, 16 << 20
	// A server has finished its flushes and compactions when it uses less than a tenth of a core for diskIdleTime.
	diskIdleTime = 200 * time.Millisecond
)

var diskBackends = []string{"rocksdb", "lmdb"}

func diskDatasets() []diskDataset {
	const set = "SET __key__ __rand_data__"
	hash := "HSET __key__"
	for field := range 16 {
		hash += fmt.Sprintf(" f%x __rand_data__", field)
	}
	return []diskDataset{
		{"strings", set, DiskValueBytes, []string{"GET __key__"}, 0, 16, []int{10, 50, 100}},
		{"one client with pipelines of 200", set, DiskValueBytes, nil, 1, 200, nil},
		{"hashes of 16", hash, DiskValueBytes/16 - 2, []string{"HGET __key__ f7", "HGETALL __key__"}, 0, 16, nil},
	}
}

// A diskRead is one way to read a dataset.
type diskRead struct {
	name, command string
	pattern       generator.Pattern
	pipeline      int
	coldPercent   int
}

// loadName is the name of a load of the dataset on a backend.
func (d diskDataset) loadName(backend, what string) string {
	return backend + ": " + what + ", " + d.name
}

func (d diskDataset) allReads(backend string) (all []diskRead) {
	for _, command := range d.reads {
		name := strings.Fields(command)[0]
		add := func(how string, pattern generator.Pattern, coldPercent int) {
			all = append(all, diskRead{d.loadName(backend, name+" one by one, "+how), command, pattern, 1, coldPercent},
				diskRead{d.loadName(backend, name+", "+how), command, pattern, 16, coldPercent})
		}
		add(string(generator.Uniform), generator.Uniform, 0)
		add(string(generator.Zipf), generator.Zipf, 0)
		for _, percent := range d.coldPercents {
			add(fmt.Sprint(percent, " % cold"), generator.Uniform, percent)
		}
	}
	return all
}

// FindDiskPeers returns the Kvrocks that the variable KVROCKS names, or else the one on PATH, if there is one.
func FindDiskPeers() ([]Server, error) {
	name := os.Getenv("KVROCKS")
	path, err := Executable(cmp.Or(name, "kvrocks"))
	switch {
	case err == nil:
		return []Server{{Name: "Kvrocks", Brand: Kvrocks, Path: path}}, nil
	case name == "" && errors.Is(err, exec.ErrNotFound):
		return nil, nil
	}
	return nil, fmt.Errorf("KVROCKS: %w", err)
}

// RunDiskSweep is RunSweep for the storage backends. Plan.Keys is the size of each dataset, and the peers are Kvrocks.
func RunDiskSweep(ctx context.Context, plan Plan, pattern string) (*Sweep, error) {
	match, err := regexp.Compile("(?i)" + pattern)
	if err != nil {
		return nil, fmt.Errorf("choose loads: %w", err)
	}
	if plan, err = plan.forSweep(); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(plan.Peers, func(s Server) bool { return s.Brand != HyperKV && s.Brand != Kvrocks }); i >= 0 {
		return nil, fmt.Errorf("%s keeps no values on disk: the peer of a storage backend is Kvrocks", plan.Peers[i].Name)
	}
	s := &diskSweeper{sweeper: newSweeper(plan), wants: match.MatchString}
	s.sweep.MemoryBytes = max(int64(plan.Keys)*DiskValueBytes/diskMemoryParts, diskMemoryBytesMin)
	for _, backend := range diskBackends {
		for _, d := range diskDatasets() {
			if err := s.measureDataset(ctx, backend, d); err != nil && len(s.sweep.Loads) == 0 {
				return nil, err
			} else if err != nil {
				return s.sweep, err
			}
		}
	}
	if len(s.sweep.Loads) == 0 {
		return nil, fmt.Errorf(`no load matches %q: their names are like "rocksdb: loading, strings" and "lmdb: GET one by one, zipf, strings"`, pattern)
	}
	return s.sweep, nil
}

// A diskSweeper runs the loads of a disk sweep. Owned by one goroutine.
type diskSweeper struct {
	*sweeper
	wants func(load string) bool
	fleet fleet
}

// readSeed is the seed of a round of the load that is being measured; the warm-up is round -1. A turn that repeated the keys
// of an earlier one would find them in memory.
func (s *diskSweeper) readSeed(round int) uint64 {
	return uint64(len(s.sweep.Loads)*(s.plan.Rounds+1) + round + 2)
}

// diskArguments give a server the sweep's memory. HyperKV keeps its default AOF, and Kvrocks its default write-ahead log.
func diskArguments(s Server, backend string, memoryBytes int64) []string {
	if s.Brand == HyperKV {
		return []string{"--storage-backend", backend, "--max-memory", strconv.FormatInt(memoryBytes, 10), "--worker-threads", strconv.Itoa(SweepShards)}
	}
	mebibytes := int(memoryBytes >> 20)
	return []string{"--workers", strconv.Itoa(SweepShards), "--rocksdb.block_cache_size", strconv.Itoa(mebibytes * 2 / 3),
		"--rocksdb.write_buffer_size", strconv.Itoa(mebibytes / 6), "--rocksdb.max_write_buffer_number", "2"}
}

func (s *diskSweeper) measureDataset(ctx context.Context, backend string, d diskDataset) (err error) {
	loading := d.loadName(backend, "loading")
	reads := slices.DeleteFunc(d.allReads(backend), func(r diskRead) bool { return !s.wants(r.name) })
	if len(reads) == 0 && !s.wants(loading) {
		return nil
	}
	servers := slices.Clone(s.servers)
	for i, server := range servers {
		servers[i].defaults, servers[i].Args = true, append(diskArguments(server, backend, s.sweep.MemoryBytes), server.Args...)
	}
	if s.fleet, err = startFleet(ctx, servers); err != nil {
		return err
	}
	defer func() {
		for _, p := range s.fleet {
			p.kill()
		}
	}()
	for i, p := range s.fleet {
		s.sweep.Servers[i].identify(p)
	}
	if err := s.load(ctx, loading, d); err != nil {
		return err
	}
	for _, r := range reads {
		if err := s.read(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// takeTurns adds a load to the sweep.
func (s *diskSweeper) takeTurns(name string, requests int64, rounds int, turn func(p *process, round int) (generator.Result, error)) error {
	l := SweepLoad{Name: name, Main: true, Requests: requests, Turns: make([]SweepTurns, len(s.fleet))}
	for round := range rounds {
		for _, p := range s.fleet.turns(round) {
			before, _ := processDeviceBytes(p.pid) // a kernel that does not count them shows 0
			result, err := turn(p, round)
			if err != nil {
				return err
			}
			server := slices.Index(s.fleet, p)
			l.record(server, result)
			after, _ := processDeviceBytes(p.pid)
			l.Turns[server].DeviceBytes = append(l.Turns[server].DeviceBytes, fourDigits(float64(after-before)/float64(requests)))
			if l.Turns[server].AnonymousBytes, err = processAnonymous(p.pid); err != nil {
				return err
			}
		}
	}
	if s.wants(name) {
		s.sweep.Loads = append(s.sweep.Loads, l)
		s.plan.Progress("%s", s.sweep.line(l))
	}
	return nil
}

// sliceKeys is how many keys a turn loads: a power of ten, so that the slice's number is a part of the keys' prefix.
func (s *diskSweeper) sliceKeys() (keys uint64, digits int) {
	for keys = 1; keys*50 <= s.plan.Keys; keys *= 10 {
		digits++
	}
	return keys, digits
}

// load charges a turn with the flushes and compactions that follow it.
func (s *diskSweeper) load(ctx context.Context, name string, d diskDataset) error {
	op, err := generator.Template(d.write, 1)
	if err != nil {
		return err
	}
	keys, digits := s.sliceKeys()
	return s.takeTurns(name, int64(keys), int(s.plan.Keys/keys), func(p *process, round int) (generator.Result, error) {
		prefix := fmt.Sprintf("key:%0*d", KeyBytes-len("key:")-digits, round)
		before := takeSnapshot(p.pid)
		result, err := measure(ctx, p, generator.Workload{Name: name, Ops: []generator.Op{op}, Connections: cmp.Or(d.connections, s.plan.Connections), Pipeline: d.pipeline, Requests: int64(keys),
			Keys: generator.Keys{Pattern: generator.Sequential, Count: keys, Prefix: prefix, Size: KeyBytes}, DataMin: d.valueBytes, DataMax: d.valueBytes, Seed: uint64(round) + 1})
		if err == nil {
			err = p.awaitIdle(ctx)
		}
		charge(&result, before, takeSnapshot(p.pid))
		return result, err
	})
}

func (s *diskSweeper) read(ctx context.Context, r diskRead) error {
	op, err := generator.Template(r.command, 1)
	if err != nil {
		return err
	}
	keys, _ := s.sliceKeys()
	turn := func(p *process, requests int64, seed uint64) (generator.Result, error) {
		cacheFiles(p.pid, p.dir, r.coldPercent)
		return measure(ctx, p, generator.Workload{Name: r.name, Ops: []generator.Op{op}, Connections: s.plan.Connections, Pipeline: r.pipeline, Requests: requests,
			Keys: generator.Keys{Pattern: r.pattern, Count: s.plan.Keys / keys * keys, Size: KeyBytes}, Seed: seed})
	}
	// The warm-up reads as many keys as memory holds.
	least := int64(s.plan.Connections * r.pipeline)
	var rates []float64
	for _, p := range s.fleet {
		result, err := turn(p, max(int64(s.plan.Keys/diskMemoryParts), least), s.readSeed(-1))
		if err != nil {
			return err
		}
		rates = append(rates, result.Rate)
	}
	requests := max(int64(Median(rates)*s.plan.Duration.Seconds()*MainTurnFactor), least)
	return s.takeTurns(r.name, requests, s.plan.Rounds, func(p *process, round int) (generator.Result, error) {
		return turn(p, requests, s.readSeed(round))
	})
}

// awaitIdle returns when the server has ended its work in the background.
func (p *process) awaitIdle(ctx context.Context) error {
	for began := time.Now(); time.Since(began) < controlTimeout; {
		before := takeSnapshot(p.pid)
		if err := generator.Sleep(ctx, diskIdleTime); err != nil {
			return err
		}
		if after := takeSnapshot(p.pid); after.err != nil || after.server-before.server < diskIdleTime/10 {
			return after.err
		}
	}
	return fmt.Errorf("%s is still busy %v after its last request", p.server.Name, controlTimeout)
}

// stripeBytes is the unit in which files are cached or dropped. The kernel drops only whole folios, of up to this size.
const stripeBytes = 2 << 20

// cacheFiles drops a part of a server's tables from the page cache, in even stripes. It reads the rest, which a machine may drop
// while other servers have their turns.
func cacheFiles(pid int, dir string, coldPercent int) {
	buffer := make([]byte, stripeBytes)
	var allBytes, coldBytes int64
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // the server may delete any file meanwhile
		if !slices.Contains([]string{".sst", ".blob", ".mdb"}, filepath.Ext(path)) {
			return nil
		}
		f, err := os.Open(path)
		if err != nil {
			return nil
		}
		defer f.Close()
		size, _ := f.Seek(0, io.SeekEnd)
		disableReadahead(f)
		mapped := mappingsOf(pid, path)
		for at := int64(0); at < size; at += stripeBytes {
			length := min(stripeBytes, size-at)
			if allBytes += length; 100*coldBytes < int64(coldPercent)*allBytes {
				coldBytes += length
				_ = mapped.pageOut(at, length) // the bytes from the device tell
				dropPages(f, at, stripeBytes)
			} else {
				_, _ = f.ReadAt(buffer, at)
			}
		}
		return nil
	})
}
