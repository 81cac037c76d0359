package arrows

import (
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

const module = "hyperkv"

// allowed says for each package of ours which of our packages it may import. The
// longest pattern that fits a package counts; * stands for one folder, ... for
// everything below. What lies under internal is open to all, within its own rows.
//
//	cmd ─► engine/embedded ─► engine/internal/commands/… ─► engine ─► shard ─► shard/keyspace ─► shard/object ─► shard/ds
//	cmd ─► netio, netio/admin, migrate, bench   the outside world: sockets
//	cmd ─► persist/journal, persist/raftlog ─► persist/wal ─► persist/disk   and the disk
//	cmd ─► persist/snapshot, persist/datadir ─► persist/disk
//	cmd, engine/embedded ─► engine/durable ─► engine, persist   where the engine meets the disk
//	cmd ─► cluster/replication   and other servers
//	cmd ─► engine/replicated ─► engine, persist, cluster/node ─► cluster/group, cluster/peer   or a cluster
//	all of these ─► resp, internal
var allowed = []struct {
	pkg string
	may []string
}{
	// The command line: what it does is in the packages below it.
	{"cmd/hyperkv", []string{"internal/tools/*", "bench", "engine", "engine/embedded", "engine/server", "persist/backend", "persist/backend/*", "persist/archive", "persist/archive/s3", "internal/progress", "internal/client", "internal/config", "internal/shell", "internal/slot", "internal/tlsconfig"}},
	// Where the engine, the disk, the sockets and other servers meet.
	{"internal/tools/server", []string{"internal/accounts", "internal/tools/console", "internal/tools/sentinel", "engine", "engine/durable", "engine/embedded", "engine/interchange", "engine/linking", "engine/merging", "engine/replicated", "engine/snapshot",
		"persist/datadir", "persist/disk", "persist/journal", "netio", "netio/admin", "internal/tools/migrate", "cluster/replication",
		"internal/tools/doctor", "internal/tools/remote", "internal/tools/watch", "engine/server", "persist/snapshot", "internal/client", "internal/slot", // for the console
		"shard", "shard/object", "shard/ds", "resp", "internal/clock", "internal/config", "internal/diskspace", "internal/effect", "internal/processors", "internal/rdb", "internal/slot", "internal/tlsconfig", "internal/topology"}},
	// The life of a process, which does not know the server that it runs.
	{"internal/tools/process", []string{"internal/accounts", "engine", "netio", "persist/backend", "persist/datadir", "shard/ds", "resp", "internal/config", "internal/longcopy", "internal/malloc", "internal/openfiles", "internal/processors", "internal/quantity", "internal/redisfiles", "internal/shell", "internal/tlsconfig"}},
	// The tools for data do what a start does, and what a replica asks for.
	{"internal/tools/datatools", []string{"internal/tools/remote", "engine", "engine/durable", "engine/replicated", "internal/tools/migrate", "internal/effect", "internal/rdb", "internal/redisfiles", "engine/snapshot", "engine/tiering",
		"engine/embedded", "resp", "internal/config",
		"persist/backend", "persist/journal", "persist/snapshot", "persist/datadir", "persist/disk", "shard", "internal/config", "internal/shell", "internal/client", "internal/origin", "internal/progress", "internal/quantity"}},
	{"internal/tools/archiving", []string{"internal/tools/datatools", "persist/archive", "persist/journal", "persist/wal", "persist/snapshot", "persist/datadir", "persist/disk",
		"internal/progress", "internal/quantity", "internal/shell"}},
	{"internal/tools/importexport", []string{"internal/tools/datatools", "engine", "engine/durable", "engine/embedded", "engine/interchange", "engine/snapshot",
		"internal/tools/migrate", "persist/archive", "persist/backend", "persist/datadir", "internal/shell", "internal/aof", "internal/config", "internal/fingerprint", "internal/json/jsonrdb", "internal/search/trierdb", "internal/origin", "internal/progress", "internal/quantity", "internal/rdb", "internal/search/lexicon", "internal/replace", "resp", "shard/object",
		"internal/tools/importexport/internal/*", "internal/client", "internal/textenc"}},
	{"internal/tools/importexport/internal/records", []string{"internal/json/packed", "internal/textenc"}},
	{"internal/tools/importexport/internal/autoindex", []string{"internal/tools/importexport/internal/records", "internal/search/text", "resp"}},
	{"internal/tools/clustertools", []string{"internal/client", "internal/nodeprobe", "internal/quantity", "internal/shell", "internal/slot", "internal/topology", "resp"}},
	{"internal/tools/doctor", []string{"internal/cgroup", "internal/tools/process", "internal/tools/remote", "cluster/node", "engine", "engine/embedded", "engine/replicated", "persist/backend", "persist/datadir", "persist/disk",
		"resp", "internal/client", "internal/config", "internal/openfiles", "internal/quantity", "internal/shell", "internal/topology"}},
	// The console and top are clients: they know no engine.
	{"internal/tools/watch", []string{"internal/client", "internal/quantity", "internal/topology", "resp"}},
	{"internal/tools/console", []string{"internal/tools/console/internal/browse", "internal/tools/console/internal/decoding", "internal/tools/watch", "internal/client", "internal/quantity", "internal/topology", "resp", "internal/textenc"}},
	{"internal/tools/console/internal/browse", []string{"internal/client", "internal/quantity", "internal/search/knn", "internal/slot", "internal/topology", "resp", "internal/textenc"}},
	{"internal/tools/console/internal/decoding", []string{"internal/quantity", "internal/textenc"}},
	{"internal/tools/top", []string{"internal/tools/watch"}},
	{"internal/tools/cli", []string{"internal/tools/remote", "internal/tools/watch", "engine", "internal/client", "resp"}},
	{"internal/tools/sentinel", []string{"internal/glob", "internal/topology", "resp"}},
	{"internal/tools/remote", []string{"internal/client", "resp"}},

	// The server family shows what the family of keys knows about a key, and that of connections about a client.
	{"engine/server", []string{"engine/internal/builtin", "engine/internal/indexes", "engine/internal/proxynote", "engine/internal/datatype", "engine/internal/users", "engine/internal/commands/connection", "engine/internal/commands/keys", "engine/snapshot", "engine", "shard", "shard/evict", "shard/keyspace", "shard/object", "resp", "internal/..."}},
	{"engine/embedded", []string{"engine/internal/commands/*", "engine/internal/datatype", "engine/*", "engine", "resp", "internal/..."}},
	// Where the engine meets what keeps its data.
	{"engine/tiering", []string{"internal/clock", "internal/accounts", "internal/rdb", "engine/internal/keyless", "engine", "persist/backend", "persist/journal", "internal/diskspace", "internal/shell", "shard", "shard/keyspace", "shard/object"}},
	{"engine/internal/storage", []string{"engine", "engine/tiering", "persist/backend", "persist/datadir", "persist/disk", "persist/snapshot", "resp", "internal/shell"}},
	{"engine/internal/redisload", []string{"engine", "engine/interchange", "engine/snapshot", "internal/..."}},
	{"engine/durable", []string{"engine/internal/indexes", "engine/internal/keyless", "engine", "engine/internal/redisload", "engine/internal/storage", "engine/snapshot", "engine/tiering", "persist/backend", "persist/journal", "persist/snapshot", "persist/datadir", "persist/disk",
		"shard", "resp", "internal/..."}},
	// Where it meets a cluster.
	{"engine/replicated", []string{"engine/internal/indexes", "engine/internal/keyless", "engine", "engine/internal/redisload", "engine/internal/storage", "engine/durable", "engine/linking", "engine/merging", "engine/internal/proxy", "engine/snapshot", "engine/internal/values", "cluster/node", "cluster/group", "cluster/peer",
		"engine/tiering", "persist/backend", "persist/raftlog", "persist/snapshot", "persist/datadir", "persist/disk", "shard", "shard/keyspace", "resp", "internal/..."}},
	// Where it meets other sites.
	{"engine/linking", []string{"engine", "engine/merging", "cluster/sitelink", "shard", "internal/..."}},
	{"engine/merging", []string{"engine/internal/datatype", "engine/internal/commands/json/document", "engine", "engine/internal/commands/hyperloglog", "shard", "shard/keyspace", "shard/ledger", "shard/object", "resp", "internal/..."}},
	{"engine/internal/commands/sites", []string{"engine/internal/datatype", "engine", "engine/internal/commands/hyperloglog", "engine/merging", "shard", "shard/object", "resp", "internal/..."}},
	{"engine/internal/commands/bulkdel", []string{"engine", "engine/internal/proxynote", "internal/clock", "engine/internal/users", "shard", "shard/object", "resp", "internal/scancursor", "internal/slot", "internal/topology"}},
	{"engine/internal/proxy", []string{"engine", "shard", "resp", "internal/client", "internal/longcopy", "internal/slot", "internal/backoff"}},
	// Each type of value, declared once for files, digests and sites.
	{"engine/internal/datatype", []string{"engine/internal/commands/suggest", "engine/internal/commands/json", "engine/internal/commands/json/document", "engine", "shard", "shard/keyspace", "shard/ledger", "shard/object", "resp", "internal/..."}},
	{"engine/internal/datatype/datatypetest", nil},
	{"engine/internal/commands/sketch", []string{"engine/internal/datatype", "engine", "shard", "shard/ledger", "shard/object", "resp", "internal/murmur", "internal/rdb", "internal/topology"}},
	{"engine/internal/commands/suggest", []string{"engine", "shard", "shard/object", "resp", "internal/longcopy", "internal/search/ranking", "internal/search/trierdb"}},
	{"engine/internal/commands/json", []string{"engine", "shard", "shard/object", "resp", "engine/internal/commands/json/*", "internal/json/packed"}},
	{"engine/internal/commands/json/jsonpath", []string{"engine/internal/commands/json/document", "internal/json/packed"}},
	{"engine/internal/commands/json/document", []string{"internal/json/*", "shard/object", "shard/ds", "internal/invariant", "internal/longcopy", "internal/rdb"}},
	// Search: the commands and the upkeep of indexes, one shard's part of an index, and what others know of indexes.
	{"engine/internal/commands/search", []string{"engine", "engine/internal/users", "engine/internal/indexes", "engine/internal/commands/json/*", "engine/internal/commands/search/inverted",
		"shard", "shard/keyspace", "shard/object", "resp", "internal/..."}},
	{"engine/internal/commands/search/inverted", []string{"shard/ds", "internal/invariant", "internal/prefetch", "internal/search/*"}},
	{"engine/internal/indexes", []string{"internal/rdb", "shard"}},
	{"engine/internal/keyless", []string{"engine", "engine/internal/indexes", "internal/rdb"}},
	// What keys and snapshots share: values in the format of RDB files.
	{"engine/internal/values", []string{"engine/internal/datatype", "shard", "shard/keyspace", "shard/object", "internal/rdb"}},
	{"engine/internal/commands/keys", []string{"engine/internal/users", "engine/internal/indexes", "engine/internal/datatype", "engine", "engine/internal/values", "shard", "shard/evict", "shard/keyspace", "shard/object", "resp", "internal/..."}},
	{"engine/internal/commands/streams", []string{"engine/internal/datatype", "engine", "shard", "shard/object", "resp", "internal/..."}},
	{"engine/snapshot", []string{"engine/internal/keyless", "engine/internal/datatype", "engine", "engine/internal/values", "shard", "shard/keyspace", "shard/object", "resp", "internal/..."}},
	// What comes from Redis and goes there; snapshots are what it writes.
	{"engine/interchange", []string{"engine/internal/indexes", "engine/internal/keyless", "engine/internal/datatype", "engine", "engine/snapshot", "engine/internal/values", "shard", "resp", "internal/..."}},
	// What hashes, sets and sorted sets share.
	{"engine/internal/commands/expiring", []string{"shard", "shard/object", "resp"}},
	{"engine/internal/commands/random", []string{"shard", "resp"}},
	// Who may do what, without commands and sessions.
	{"engine/internal/users", []string{"resp", "internal/..."}},
	{"engine/internal/commands/connection", []string{"engine/internal/builtin", "engine/internal/users", "engine", "shard", "resp", "internal/..."}},
	{"engine/internal/commands/pubsub", []string{"engine/internal/users", "engine", "shard", "resp", "internal/..."}},
	{"engine/internal/commands/scripting", []string{"engine/internal/tenantshare", "engine", "shard", "resp", "internal/..."}},
	{"engine/internal/proxynote", []string{"resp"}},
	{"engine/internal/tenantshare", nil},
	{"engine/internal/builtin", []string{"engine", "resp"}},
	{"engine/internal/commands/*", []string{"engine/internal/commands/expiring", "engine/internal/commands/random", "engine", "shard", "shard/keyspace", "shard/object", "resp", "internal/..."}},
	{"engine", []string{"engine/internal/indexes", "engine/internal/proxynote", "engine/internal/tenantshare", "engine/internal/users", "shard", "shard/evict", "resp", "internal/..."}},
	{"shard", []string{"shard/evict", "shard/keyspace", "shard/object", "resp", "internal/..."}},
	{"shard/evict", []string{"shard/keyspace", "shard/ds"}},
	{"shard/keyspace", []string{"shard/object", "shard/ds", "internal/..."}},
	{"shard/object", []string{"shard/ds", "resp", "internal/..."}},
	{"shard/ds", []string{"internal/..."}},
	{"shard/crdt", []string{"internal/cardinality"}},
	{"shard/ledger", []string{"shard/crdt"}},
	{"shard/crdt/crdttest", []string{"shard/crdt"}},
	{"shard/crdt/crdtstore", []string{"shard/crdt", "resp", "internal/backoff"}},

	{"netio", []string{"internal/..."}},
	{"netio/admin", []string{"internal/..."}},
	{"persist/journal", []string{"persist/wal", "persist/disk", "internal/..."}},
	{"persist/snapshot", []string{"persist/disk", "internal/..."}},
	{"persist/backend", nil},
	{"persist/backend/*", []string{"persist/backend", "internal/..."}},
	{"persist/backend/internal/probe", []string{"persist/backend", "persist/backend/lmdb", "persist/backend/rocksdb"}},
	{"persist/backend/external", []string{"persist/backend", "persist/disk", "internal/watchdog"}},
	{"persist/datadir", []string{"persist/disk"}},
	{"internal/fileguard", []string{"persist/disk"}},
	{"internal/fingerprint", []string{"internal/search/trierdb", "internal/json/jsonrdb", "internal/json/packed", "internal/rdb", "internal/xxh3"}},
	{"internal/redisfiles", []string{"resp", "internal/aof", "internal/config", "internal/fingerprint", "internal/xxh3", "internal/rdb", "persist/datadir", "persist/disk", "persist/journal", "persist/snapshot"}},
	{"internal/origin", []string{"persist/datadir", "persist/disk", "persist/journal", "persist/snapshot"}},
	{"persist/archive", []string{"persist/datadir", "persist/disk"}},
	{"persist/archive/s3", []string{"persist/archive", "internal/tlsconfig", "internal/backoff"}},
	{"persist/raftlog", []string{"persist/wal", "persist/disk", "internal/diskspace", "internal/watchdog"}},
	{"persist/wal", []string{"persist/disk", "internal/..."}},
	{"internal/frail", []string{"persist/disk"}},
	{"persist/disk", []string{"internal/diskspace", "internal/prefetch"}},
	{"cluster/replication", []string{"resp", "internal/..."}},
	{"cluster/node", []string{"cluster/group", "cluster/peer", "internal/backoff", "internal/diskspace", "internal/longcopy", "internal/slot", "internal/topology"}},
	{"cluster/group", []string{"internal/diskspace", "internal/longcopy", "internal/watchdog", "internal/backoff"}},
	{"cluster/sitelink", []string{"cluster/peer", "internal/longcopy", "internal/s2block"}},
	{"cluster/peer", []string{"internal/backoff"}},
	{"bench", []string{"bench/internal/generator", "bench/internal/comparison", "bench/internal/report"}},
	{"bench/internal/report", []string{"bench/internal/comparison", "bench/internal/generator", "bench/internal/numfmt"}},
	{"bench/internal/comparison", []string{"bench/internal/generator", "bench/internal/loads", "bench/internal/numfmt", "resp", "internal/..."}},
	{"bench/internal/generator", []string{"resp", "internal/..."}},
	{"bench/internal/loads", nil},
	{"bench/internal/numfmt", nil},
	{"bench/internal/toy", []string{"resp"}},
	// Datasets on their way between servers and files, without an engine.
	{"internal/tools/migrate", []string{"resp", "internal/..."}},
	{"resp", []string{"internal/invariant", "internal/longcopy"}},

	// What everybody may import imports nothing of ours.
	{"internal/cardinality", []string{"internal/murmur"}},
	{"internal/murmur", nil},
	{"internal/accounts", []string{"internal/quantity"}},
	{"internal/cgroup", nil},
	{"internal/backoff", nil},
	{"internal/textenc", nil},
	{"internal/diskspace", nil},
	{"internal/spool", nil},
	{"internal/watchdog", nil},
	{"internal/rawconn", nil},
	{"internal/clock", nil},
	{"internal/invariant", nil},
	{"internal/glob", nil},
	{"internal/longcopy", nil},
	{"internal/malloc", nil},
	{"internal/effect", []string{"internal/invariant", "internal/longcopy", "internal/s2block"}},
	{"internal/s2block", nil},
	{"internal/slot", nil},
	{"internal/scancursor", nil},
	{"internal/nodeprobe", []string{"cluster/peer", "internal/topology"}},
	{"internal/topology", []string{"internal/diskspace", "internal/quantity", "internal/slot"}},
	{"internal/quantity", nil},
	{"internal/progress", []string{"internal/quantity"}},
	{"internal/replace", nil},
	{"internal/shell", nil},
	{"internal/processors", []string{"internal/clock", "internal/cgroup"}},
	{"internal/openfiles", nil},
	{"internal/freeport", nil},
	{"internal/uring", nil},
	{"internal/prefetch", nil},
	{"internal/liblmdb", nil},
	{"internal/lua", nil},
	// The libraries of scripts know the language, which does not know them.
	{"internal/lua/printf", nil},
	{"internal/lua/library", []string{"internal/lua"}},
	{"internal/lua/stdlib", []string{"internal/lua", "internal/lua/library", "internal/lua/printf"}},
	{"internal/lua/serial", []string{"internal/lua", "internal/lua/library", "internal/lua/printf"}},
	{"internal/lua/luatest", []string{"internal/lua", "internal/testkit"}},
	{"internal/tlsconfig", nil},
	{"internal/client", []string{"internal/longcopy", "internal/openfiles", "internal/tlsconfig", "resp"}},
	{"internal/rdb", []string{"internal/longcopy", "internal/search/lexicon", "internal/vector"}},
	{"internal/vector", nil},
	{"internal/search/knn", []string{"internal/prefetch", "internal/vector"}},
	{"internal/search/stem", nil},
	{"internal/search/lexicon", nil},
	{"internal/search/text", []string{"internal/search/stem"}},
	{"internal/search/ranking", nil},
	{"internal/search/searchtest", []string{"internal/testkit", "resp"}},
	{"internal/search/schema", []string{"internal/search/knn", "internal/search/text", "resp"}},
	{"internal/search/query", []string{"internal/search/knn", "internal/search/lexicon", "internal/search/schema", "internal/search/text"}},
	{"internal/search/aggregate", []string{"internal/search/ranking", "internal/search/schema", "internal/search/text", "resp"}},
	{"internal/search/trierdb", []string{"internal/rdb"}},
	{"internal/json/jsontest", nil},
	{"internal/json/packed", []string{"internal/longcopy"}},
	{"internal/json/jsonrdb", []string{"internal/json/packed", "internal/longcopy", "internal/rdb"}},
	{"internal/xxh3", []string{"internal/longcopy"}},
	{"internal/aof", []string{"internal/rdb", "resp"}},
	// redis.conf is split into words as a client's line is.
	{"internal/config", []string{"internal/glob", "internal/openfiles", "internal/processors", "internal/replace", "internal/tlsconfig", "resp", "internal/cgroup", "internal/textenc"}},
	// The tools of tests know the protocol and nothing of what they test.
	{"internal/testkit", []string{"resp", "internal/client", "internal/invariant", "internal/slot", "internal/topology", "internal/uring", "internal/backoff"}},
	{"internal/clustertest", []string{"internal/tools/clustertools", "internal/client", "internal/tools/server", "internal/config", "internal/testkit", "internal/topology"}},
	{"internal/difftest", []string{"internal/testkit", "internal/rdb", "resp", "internal/invariant"}},
	// But for the one that runs the families, which its user hands in.
	{"internal/familykit", []string{"engine", "shard", "shard/object", "resp", "internal/..."}},
	{"internal/arrows", nil},
	{"internal/testkit/netns", nil},
	{"internal/stress", nil},
	{"internal/systemtest/...", []string{"internal/testkit"}},
	{"examples", []string{"internal/tools/server", "internal/config", "internal/freeport"}},
	{"python", nil},
	{"deploy/monitoring", nil},
}

// forTests are imported by tests only.
var forTests = []string{"internal/testkit", "internal/difftest", "internal/familykit", "internal/lua/luatest", "internal/frail", "shard/crdt/crdttest",
	"internal/clustertest", "internal/search/searchtest", "internal/systemtest", "internal/testkit/netns", "bench/internal/toy"}

// doors names for each third-party library the one package that lets it in. Tests
// may use what they like.
var doors = map[string]string{
	"github.com/panjf2000/gnet/v2":             "netio",
	"github.com/cespare/xxhash/v2":             "shard/ds",
	"github.com/blevesearch/snowballstem":      "internal/search/stem",
	"github.com/zeebo/xxh3":                    "internal/xxh3",
	"github.com/VictoriaMetrics/metrics":       "netio/admin",
	"github.com/knadh/koanf/v2":                "internal/config",
	"go.yaml.in/yaml/v3":                       "internal/config",
	"github.com/knadh/koanf/providers/env/v2":  "internal/config",
	"github.com/knadh/koanf/providers/posflag": "internal/config",
	"golang.org/x/text/encoding":               "internal/textenc",
	"golang.org/x/text/transform":              "internal/textenc",
	"golang.org/x/text/unicode/norm":           "internal/search/text",
	"github.com/hashicorp/raft":                "cluster/group",
	"github.com/PowerDNS/lmdb-go":              "persist/backend/lmdb",
	"github.com/bmatsuo/lmdb-go":               "persist/backend/lmdb",
	"golang.org/x/term":                        "internal/tools/top",
	"github.com/reeflective/readline":          "internal/tools/cli",
	"github.com/tinylib/msgp":                  "internal/tools/console/internal/decoding",
	"github.com/spf13/cobra":                   "cmd/hyperkv",
	"github.com/coreos/go-systemd/v22":         "internal/tools/process",
	"github.com/pbnjay/memory":                 "internal/config",
	"github.com/klauspost/compress/zstd":       "persist/snapshot",
	"github.com/klauspost/compress/gzip":       "persist/archive",
	"filippo.io/age":                           "persist/archive",
	"github.com/minio/minio-go/v7":             "persist/archive/s3",
	"github.com/robfig/cron/v3":                "internal/tools/archiving",
	"github.com/klauspost/compress/s2":         "internal/s2block",
	"github.com/HdrHistogram/hdrhistogram-go":  "bench/internal/generator",
	"github.com/redis/go-redis/v9":             "examples",
	"github.com/agnivade/levenshtein":          "internal/config",
	"github.com/rivo/uniseg":                   "internal/tools/top",
	"github.com/youmark/pkcs8":                 "internal/tlsconfig",
	"github.com/prometheus/procfs":             "bench/internal/comparison",
	"github.com/anishathalye/porcupine":        "internal/testkit",
}

// everywhere are libraries that stand in for the standard one.
var everywhere = []string{"golang.org/x/sys", "github.com/spf13/pflag"}

// listed is what go list says of a package.
type listed struct {
	ImportPath string
	Imports    []string
}

// packages lists all packages of the module, with and without the given build tag.
func packages(t *testing.T, tags string) []listed {
	t.Helper()
	testkit.DependOnTree(t)
	// A pattern of import paths would make go ask for every module, also for those that the proxy may refuse.
	cmd := exec.Command("go", "list", "-e", "-tags", tags, "-json=ImportPath,Imports", "../../...")
	var complaint strings.Builder
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, complaint.String())
	}
	var all []listed
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listed
		if err := d.Decode(&p); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	if len(all) < 20 {
		t.Fatalf("only %d packages are listed", len(all))
	}
	return all
}

func TestArrows(t *testing.T) {
	used := map[string]bool{}
	for _, tags := range []string{"", "invariants,poll_opt,lmdb_system"} {
		for _, p := range packages(t, tags) {
			pkg, ours := strings.CutPrefix(p.ImportPath, module+"/")
			if !ours {
				t.Errorf("%s: the module has no package at its root", p.ImportPath)
				continue
			}
			may, known := row(pkg)
			if !known {
				t.Errorf("%s is a new package: give it a row, and a place in the drawing", pkg)
				continue
			}
			for _, imported := range p.Imports {
				if to, ours := strings.CutPrefix(imported, module+"/"); ours {
					if complaint := judge(pkg, to, may); complaint != "" {
						t.Error(complaint)
					}
					continue
				}
				if library, door := enters(imported); library != "" {
					used[library] = true
					if door != pkg {
						t.Errorf("%s imports %s, which enters by %s", pkg, imported, door)
					}
				} else if strings.Contains(strings.Split(imported, "/")[0], ".") && !isEverywhere(imported) {
					t.Errorf("%s imports %s, which has no door", pkg, imported)
				}
			}
		}
	}
	for library, door := range doors {
		if !used[library] {
			t.Logf("%s, for which %s is the door, is not used", library, door)
		}
	}
}

func judge(pkg, to string, may []string) string {
	if slices.Contains(forTests, to) && !slices.Contains(forTests, pkg) {
		return fmt.Sprintf("%s imports %s outside of its tests", pkg, to)
	}
	for _, pattern := range may {
		if fits(pattern, to) {
			return ""
		}
	}
	return fmt.Sprintf("%s must not import %s", pkg, to)
}

// row finds the longest pattern that fits a package.
func row(pkg string) (may []string, known bool) {
	longest := -1
	for _, r := range allowed {
		if fits(r.pkg, pkg) && len(strings.TrimRight(r.pkg, ".*")) > longest {
			longest, may, known = len(strings.TrimRight(r.pkg, ".*")), r.may, true
		}
	}
	return may, known
}

func fits(pattern, pkg string) bool {
	if pattern == "internal/..." && strings.HasPrefix(pkg, "internal/tools/") { // which stand above all others
		return false
	}
	if below, any := strings.CutSuffix(pattern, "..."); any {
		return below == "" || pkg == strings.TrimSuffix(below, "/") || strings.HasPrefix(pkg, below)
	}
	ok, _ := path.Match(pattern, pkg)
	return ok
}

func enters(imported string) (library, door string) {
	for l, d := range doors {
		if imported == l || strings.HasPrefix(imported, l+"/") {
			return l, d
		}
	}
	return "", ""
}

func isEverywhere(imported string) bool {
	for _, l := range everywhere {
		if imported == l || strings.HasPrefix(imported, l+"/") {
			return true
		}
	}
	return false
}

// The test would notice.
func TestJudge(t *testing.T) {
	f := func(pkg, to string, want bool) {
		t.Helper()
		may, known := row(pkg)
		if got := known && judge(pkg, to, may) == ""; got != want {
			t.Errorf("%s ─► %s: allowed is %v", pkg, to, got)
		}
	}
	f("cmd/hyperkv", "internal/tools/server", true)
	f("cmd/hyperkv", "netio/admin", false)
	f("internal/tools/server", "netio/admin", true)
	f("internal/tools/server", "netio", true)
	f("internal/tools/server", "engine/internal/commands/strings", false)
	f("internal/tools/process", "internal/tools/server", false)
	f("engine/embedded", "engine/internal/commands/strings", true)
	f("engine/internal/commands/strings", "shard/object", true)
	f("engine/internal/commands/strings", "internal/glob", true)
	f("shard", "shard/keyspace", true)
	f("engine/internal/commands/strings", "engine/internal/commands/keys", false)
	f("engine/internal/commands/strings", "engine/embedded", false)
	f("engine", "engine/internal/commands/strings", false)
	f("engine", "shard/keyspace", false)
	f("shard", "engine", false)
	f("shard/keyspace", "shard", false)
	f("netio", "engine", false)
	f("cluster/replication", "engine", false)
	f("cluster/replication", "netio", false)
	f("cluster/replication", "resp", true)
	f("internal/tools/migrate", "engine", false)
	f("internal/tools/migrate", "internal/rdb", true)
	f("netio", "resp", false)
	f("netio/admin", "shard", false)
	f("bench", "engine", false)
	f("resp", "shard", false)
	f("internal/clock", "resp", false)
	f("internal/testkit", "engine", false)
	f("internal/familykit", "engine", true)
	f("internal/familykit", "engine/internal/commands/strings", false)
	f("engine/internal/commands/strings", "internal/familykit", false)
	f("engine", "internal/testkit", false)
	f("engine", "internal/tools/server", false)
	f("persist", "resp", false) // no row yet
}
