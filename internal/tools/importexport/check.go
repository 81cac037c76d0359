package importexport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hyperkv/engine"
	"hyperkv/engine/interchange"
	"hyperkv/internal/progress"
	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/datadir"
	"hyperkv/resp"
)

// IsDataset reports whether a path is data to import: an RDB file, an AOF, JSON lines, a manifest, or a directory with a manifest.
func IsDataset(path string) bool {
	if entries, err := os.ReadDir(path); err == nil {
		manifest := func(e os.DirEntry) bool { return strings.HasSuffix(e.Name(), ".manifest") }
		return slices.ContainsFunc(entries, manifest) && !datadir.HoldsData(path) && datatools.RefuseNode(path) == nil
	}
	start, err := firstBytes(path)
	return err == nil && (rdb.IsFile(start) || bytes.HasPrefix(start, []byte("*")) || bytes.HasPrefix(start, []byte("#TS:")) ||
		slices.Contains([]string{".manifest", ".rdb", ".aof", ".jsonl"}, filepath.Ext(path)))
}

// Check reads a file of a Redis as an import does, and says what that would leave out.
func Check(ctx context.Context, out io.Writer, meter *progress.Meter, path string, o ReadOptions) error {
	meter.Begin("checking", 0)
	r := reporter{progress: meter, unsupported: new(rdb.Inventory), losses: new(rdb.Inventory), note: func(format string, args ...any) {
		fmt.Fprintf(out, "%s: note: %s\n", path, fmt.Sprintf(format, args...))
	}}
	source, err := o.openSource(path, r)
	if err != nil {
		return err
	}
	s := newDatasetCheck(r, true)
	defer s.close()
	if err := o.reportUnsupported(r, source.Copy(ctx, r.count(s))); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s: ok, %d keys\n", path, s.keys)
	if s.annexed > 0 {
		r.note("streams with producers' idempotent IDs (IDMP) or released entries (XNACK): %d. An import into HyperKV or Redis 8.8 keeps these; "+
			"an import into another server needs --skip-unsupported", s.annexed)
	}
	return err
}

// datasetCheck is the migrate.Target that looks whether each value is right.
type datasetCheck struct {
	check *rdb.Checker
	keys  int
	// annexed counts the streams that have an annex.
	annexed int
	// unsupported gets the function libraries and search indexes that HyperKV cannot load. It is nil if they go to another kind of server.
	unsupported *rdb.Inventory
	// scratch tries the function libraries and search indexes. The first of them makes it.
	scratch *engine.Engine
}

func newDatasetCheck(r reporter, forHyperKV bool) *datasetCheck {
	s := &datasetCheck{check: rdb.NewChecker()}
	if forHyperKV {
		s.unsupported = r.unsupported
	}
	return s
}

func (s *datasetCheck) close() {
	if s.scratch != nil {
		s.scratch.Close()
	}
}

// Key implements migrate.Target.
func (s *datasetCheck) Key(k *rdb.Key, raw []byte) error {
	s.keys++
	if rdb.RawPayload(k.Type, raw).HasAnnex() {
		s.annexed++
	}
	if err := s.check.Check(rdb.RawPayload(k.Type, raw)); err != nil && !errors.Is(err, rdb.ErrEmpty) {
		return fmt.Errorf("the key %.64q in database %d: %w", k.Name, k.Database, err)
	}
	return nil
}

// Library implements migrate.Target.
func (s *datasetCheck) Library(source []byte) error {
	if s.unsupported == nil {
		return nil
	}
	if err := s.makeScratch(); err != nil {
		return err
	}
	client, err := s.scratch.NewClient() // only a client's FUNCTION LOAD has limits of time and memory
	if err != nil {
		return err
	}
	defer client.Close()
	reply, err := client.Do("FUNCTION", "LOAD", "REPLACE", string(source))
	if err == nil && reply.Kind == resp.KindError {
		name, _ := rdb.FunctionName(source)
		s.unsupported.Add(fmt.Sprintf("the function library %.64q: %.300q", name, reply.Text()))
	}
	return err
}

// Index implements migrate.Target.
func (s *datasetCheck) Index(x rdb.Index) error {
	if s.unsupported == nil {
		return nil
	}
	if err := s.makeScratch(); err != nil {
		return err
	}
	if err := interchange.AddIndex(s.scratch, x); err != nil {
		s.unsupported.Add(fmt.Sprintf("%.400v", err))
	}
	return nil
}

func (s *datasetCheck) makeScratch() (err error) {
	if s.scratch == nil {
		s.scratch, _, err = newScratchEngine(map[string]string{})
	}
	return err
}

// End implements migrate.Target.
func (s *datasetCheck) End() error { return nil }
