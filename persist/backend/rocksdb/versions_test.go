//go:build cgo && unix && rocksdb

package rocksdb

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

const (
	// prefixesVariable lists installations of other versions of RocksDB, as PATH lists folders. Each has include/ and lib/.
	prefixesVariable = "ROCKSDB_PREFIXES"
	// stepVariable tells a test program of another version its step and folder, as "3:/folder".
	stepVariable = "HYPERKV_TEST_ROCKSDB_STEP"
)

// TestOtherVersions compiles this package's tests for each other version of RocksDB, and runs them. Then one folder
// goes from each version to each other version, as it does when a system is upgraded and the upgrade is taken back.
func TestOtherVersions(t *testing.T) {
	if step, dir, isStep := strings.Cut(os.Getenv(stepVariable), ":"); isStep {
		number, err := strconv.Atoi(step)
		must(t, err)
		takeStep(t, dir, number)
		return
	}
	testkit.Slow(t)
	prefixes := filepath.SplitList(os.Getenv(prefixesVariable))
	if len(prefixes) == 0 {
		testkit.Lacking(t, prefixesVariable, " names no other RocksDB")
	}
	own, err := os.Executable()
	must(t, err)
	programs := []string{own}
	for _, prefix := range prefixes {
		program := compileTests(t, prefix)
		programs = append(programs, program)
		t.Run("tests with "+filepath.Base(prefix), func(t *testing.T) {
			run(t, nil, program, "-test.skip=^TestOtherVersions$", "-test.timeout=10m")
		})
	}

	dir, step, seen := t.TempDir(), 0, map[string]bool{}
	for i, from := range programs {
		for _, to := range programs[i+1:] {
			for _, program := range []string{from, to, from} {
				said := run(t, []string{fmt.Sprint(stepVariable, "=", step, ":", dir)}, program, "-test.run=^TestOtherVersions$")
				version, _, _ := strings.Cut(said, "\n")
				t.Log("step", step, version)
				seen[version] = true
				step++
			}
		}
	}
	if len(seen) != len(programs) {
		t.Errorf("%d programs have run with only these libraries: %q", len(programs), slices.Sorted(maps.Keys(seen)))
	}
}

func compileTests(t *testing.T, prefix string) (program string) {
	program = filepath.Join(t.TempDir(), "rocksdb.test")
	include, lib := "-O2 -I"+filepath.Join(prefix, "include"), filepath.Join(prefix, "lib")
	run(t, []string{"CGO_CFLAGS=" + include, "CGO_CXXFLAGS=" + include, "CGO_LDFLAGS=-L" + lib + " -Wl,-rpath," + lib},
		"go", "test", "-c", "-vet=off", "-tags", "rocksdb", "-o", program, ".")
	return program
}

func run(t *testing.T, variables []string, program string, args ...string) (said string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), variables...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q with %q: %v\n%s", program, args, variables, err, out)
	}
	return string(out)
}

// takeStep checks what the earlier steps have stored, and stores more: in compacted files and in those of a flush.
func takeStep(t *testing.T, dir string, step int) {
	_, library := versions()
	fmt.Println("RocksDB", library)
	want := map[backend.Key][]byte{}
	for number := range 2 * step {
		stepBatch(number, want)
	}
	if step > 0 {
		reader, err := Open(backend.Options{Dir: dir, ReadOnly: true})
		must(t, err)
		wantRecords(t, reader, want)
		must(t, reader.Close())
	}
	s, err := Open(backend.Options{Dir: dir})
	must(t, err)
	must(t, s.Apply(stepBatch(2*step, want)))
	must(t, compactDB(s.(*store).db, 0.5))
	must(t, s.Apply(stepBatch(2*step+1, want)))
	wantRecords(t, s, want)
	must(t, s.Close())
}

// stepBatch returns the batch of a number, and applies it to want. It has every kind of change, and records for
// tables and for blob files, which can be compressed or cannot.
func stepBatch(number int, want map[backend.Key][]byte) *backend.Batch {
	source := rand.NewChaCha8([32]byte{byte(number)})
	random, b := rand.New(source), &backend.Batch{Sequence: uint64(number) + 1}
	for range 2000 {
		k := backend.Key{Number: random.Uint64N(3000), Segment: random.Uint32N(3)}
		switch random.IntN(10) {
		case 0:
			b.Delete(backend.Values, k)
			delete(want, k)
		case 1:
			b.DeleteSegments(backend.Values, k.Number)
			maps.DeleteFunc(want, func(other backend.Key, _ []byte) bool { return other.Number == k.Number })
		default:
			record := make([]byte, 1+random.IntN(1000))
			_, _ = source.Read(record[:random.IntN(len(record))]) // never fails
			b.Put(backend.Values, k, record)
			want[k] = record
		}
	}
	return b
}

func wantRecords(t *testing.T, r backend.Reader, want map[backend.Key][]byte) {
	t.Helper()
	count := 0
	must(t, r.Iterate(backend.Values, backend.Key{}, func(backend.Key, []byte) bool { count++; return true }))
	if count != len(want) {
		t.Fatalf("%d records, want %d", count, len(want))
	}
	for k, record := range want {
		if got, _, err := r.Get(backend.Values, k, nil); err != nil || !bytes.Equal(got, record) {
			t.Fatalf("record %v has %d bytes, not its own %d: %v", k, len(got), len(record), err)
		}
	}
}

func TestLibraryOfAnotherVersionIsRefused(t *testing.T) {
	must(t, checkVersions(versions()))
	if err := checkVersions("7.8", "9.11"); err == nil || !strings.Contains(err.Error(), "compiled for RocksDB 7.8, and the library is 9.11") {
		t.Errorf("got %v", err)
	}
}
