//go:build linux

package packaging

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// refusingProxy serves the modules of this machine's cache, and refuses the bindings of LMDB.
func refusingProxy(t *testing.T) (url string) {
	cache := strings.TrimSpace(run(t, "", "go", "env", "GOMODCACHE"))
	files := http.FileServer(http.Dir(filepath.Join(cache, "cache/download")))
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/lmdb-go/") {
			http.Error(w, "not served", http.StatusForbidden)
			return
		}
		files.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// hiding returns the beginning of a command line that runs a program on a machine whose libraries of these patterns are empty.
func hiding(t *testing.T, patterns ...string) []string {
	t.Helper()
	unshare := []string{testkit.Program(t, "unshare"), "--mount"}
	if _, err := try("", append(unshare, "true")...); err != nil {
		testkit.Lacking(t, "no mount namespace: ", err)
	}
	script := ""
	for _, pattern := range patterns {
		libraries, _ := filepath.Glob("/usr/lib/*/" + pattern)
		if len(libraries) == 0 {
			testkit.Lacking(t, "this machine has no ", pattern)
		}
		for _, library := range libraries {
			script += "mount --bind /dev/null " + library + "; "
		}
	}
	return append(unshare, "sh", "-ec", script+`exec "$@"`, "sh")
}

// Whatever the machine lacks, make chooses tags that build, and says what is left out and why.
func TestMakeFindsBackends(t *testing.T) {
	t.Parallel()
	need(t, "make", "g++")
	machine := []string{"env", "-u", "LMDB", "-u", "ROCKSDB", "GOPROXY=" + refusingProxy(t), "GOMODCACHE=" + t.TempDir(),
		"GONOPROXY=", "GOPRIVATE=", "GOSUMDB=off", "GOFLAGS=-modcacherw -trimpath"}
	f := func(name string, hidden []string, arguments string, want ...string) {
		t.Run(name, func(t *testing.T) {
			words := slices.Concat(hiding(t, hidden...), machine, strings.Fields(arguments))
			systemtest.Contains(t, run(t, tree, words...), want...)
		})
	}
	f("all libraries", nil, "make -n build",
		"lmdb comes from the system's library, because PowerDNS/lmdb-go cannot be used", "403 Forbidden",
		`"poll_opt lmdb_static rocksdb"`, "memory lmdb rocksdb\n")
	f("only the shared LMDB", []string{"liblmdb.a"}, "make -n build ROCKSDB=",
		`"poll_opt lmdb_system"`, "memory lmdb \n", "needs the library liblmdb0")
	f("no LMDB", []string{"liblmdb.*"}, "make -n build test ROCKSDB=",
		"lmdb is left out: ", "the LMDB library is missing", "liblmdb-dev", `"poll_opt lmdb_system"`, "memory  \n",
		"NOT TESTED: persist/backend/lmdb")
	f("a binding that is named", nil, "make -n build ROCKSDB= TAGS=lmdb_system", `"lmdb_system lmdb_system"`)
	f("bundled bindings in CI", nil, "make -n test-backends LMDB= ROCKSDB=",
		"NOT TESTED: the binding lmdb_powerdns", "NOT TESTED: the binding lmdb_bmatsuo", " lmdb_system lmdb_static;")
	f("no cgo", nil, "CGO_ENABLED=0 make -n build", "lmdb is left out: it needs cgo", "rocksdb is left out: it needs cgo", "memory  \n")

	const withoutRocksDB = `"poll_opt lmdb_static"`
	f("no library of RocksDB", []string{"librocksdb.*"}, "make -n build", "rocksdb is left out: ", "undefined reference", withoutRocksDB)
	f("no C++ compiler", nil, "CXX=nosuch-c++ make -n build", "rocksdb is left out: ", "nosuch-c++", withoutRocksDB)
	// The C interface is whole, as it is in each version of RocksDB, and only the C++ does not compile.
	headers := t.TempDir()
	write(t, headers+"/rocksdb/db.h", "#error of another version\n")
	f("other headers", nil, "CGO_CXXFLAGS=-I"+headers+" make -n build", "rocksdb is left out: ", "#error of another version", withoutRocksDB)
}
