package tiering

import (
	"fmt"
	"maps"
	"slices"

	"hyperkv/persist/backend"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A Report is what Check has found.
type Report struct {
	State     *State
	DiskBytes int64
	// Databases is the lowest setting of databases that the keys need.
	Databases int
	// Unreadable counts values, and Examples says what is wrong with the first of them.
	Unreadable int
	Examples   []error
}

const examplesMax = 20

// Check reads all that a backend has which nobody uses, as a start and commands would. With an error a start is refused.
func Check(name, dir string) (r Report, err error) {
	return CheckShowing(name, dir, func(int64, int64) {})
}

// CheckShowing is Check that tells now and then about how many of its bytes on disk have been read.
func CheckShowing(name, dir string, progress func(bytes, total int64)) (r Report, err error) {
	b, err := openToRead(name, dir)
	if err != nil {
		return r, err
	}
	defer b.Close()
	if r.State, err = ReadState(b); err != nil {
		return r, err
	}
	beside, err := readKeyless(b, r.State)
	if err != nil {
		return r, err
	}
	for _, x := range beside.Indexes {
		r.Databases = max(r.Databases, x.Database+1)
	}
	r.DiskBytes = b.Stats().DiskBytes
	c := &checker{backend: b, report: &r, progress: progress}
	defer c.bench.Close()
	_, err = walkDirectory(b, r.State, 1, func() visitor { return c })
	return r, err
}

// A checker reads the value of each key.
type checker struct {
	backend backend.Reader
	report  *Report
	bench   shard.Bench

	keys     uint64
	progress func(bytes, total int64)
}

// progressKeys are read between two reports.
const progressKeys = 1024

func (c *checker) visit(k *shard.StoredKey, database int) error {
	c.report.Databases = max(c.report.Databases, shard.DatabasesFor(database))
	if c.keys++; c.keys%progressKeys == 0 {
		total := c.report.DiskBytes
		c.progress(int64(float64(total)*float64(c.keys)/float64(max(c.report.State.Keys, c.keys))), total)
	}
	if k.IsInt {
		return nil
	}
	err := c.read(&shard.Stub{Address: k.Address, Type: k.Type, Bytes: int(k.Size)})
	if err == nil {
		return nil
	}
	if err = fmt.Errorf("the key %.64q of database %d: %w", k.Name, database, err); k.Stays || database >= shard.LedgerFirst {
		return err // a start reads it
	}
	if c.report.Unreadable++; len(c.report.Examples) < examplesMax {
		c.report.Examples = append(c.report.Examples, err)
	}
	return nil
}

// read reads all of a value, and keeps no more in memory than a server has kept of it.
func (c *checker) read(stub *shard.Stub) error {
	if stub.WasPaged() {
		return c.bench.ShowPaged(stub, segmentReader{c.backend}, func(_ keyspace.Entry, v *shard.Collection) { object.ScanAbsent(v.Type(), v) })
	}
	value, err := readValue(c.backend, stub.Address)
	if err != nil {
		return err
	}
	return c.bench.Show(stub, value, func(keyspace.Entry, *shard.Collection) {})
}

func (*checker) end() error { return nil }

// HasLedger says that the last checkpoint of a backend which nobody uses is that of a site.
func HasLedger(name, dir string) (bool, error) {
	b, err := openToRead(name, dir)
	if err != nil {
		return false, err
	}
	defer b.Close()
	state, err := ReadState(b)
	if err != nil {
		return false, err
	}
	return state.HasLedger(), nil
}

// HasLedger reports whether the checkpoint is that of a site.
func (s *State) HasLedger() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.Databases)), func(number int) bool { return number >= shard.LedgerFirst })
}

func openToRead(name, dir string) (backend.Backend, error) {
	open, err := backend.Find(name)
	if err != nil {
		return nil, err
	}
	return open(backend.Options{Dir: dir, ReadOnly: true})
}
