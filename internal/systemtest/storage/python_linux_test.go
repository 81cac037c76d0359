package storage

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// aroundProgram gives a program its imports and an event loop, and then shows what it has read.
const aroundProgram = `
import ast, asyncio, sys
from kvstore import HyperKVConfig, HyperKVServer
asyncio.run(eval(compile(sys.stdin.read(), "basic_usage.py", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)))
print(value, 0 < ttl <= 60, info["storage"]["backend"], info["networking"]["port"], info["memory"]["max_memory"])
print(info["cache"]["eviction_policy"], info["cache"]["hit_rate"], info["memory"]["used_memory"] > 0)

async def again():
    async with HyperKVServer(config) as server:
        print(await server.get("crdt_key"))
asyncio.run(again())
`

// The first program of users of the Python package names RocksDB, port 6379 and ./data. So it runs here, in
// a network and a folder of its own. A build without RocksDB gives it LMDB.
func TestPythonBasicUsage(t *testing.T) {
	if len(real) == 0 {
		t.Skip("this build has no backend")
	}
	text, err := os.ReadFile("testdata/basic_usage.py")
	if err != nil {
		t.Fatal(err)
	}
	program, name := string(text), "rocksdb"
	if !slices.Contains(real, name) {
		program, name = strings.Replace(program, name, "lmdb", 1), "lmdb"
	}
	isolated := []string{"unshare", "--net", "sh", "-ec", `ip link set lo up; exec "$@"`, "sh"}
	if os.Geteuid() != 0 {
		isolated = slices.Insert(isolated, 1, "--map-root-user")
	}
	probe := exec.Command(isolated[0], append(isolated[1:], "true")...)
	if said, err := probe.CombinedOutput(); err != nil {
		testkit.Lacking(t, "no network namespace:", err, string(said))
	}
	cmd := testkit.Python(t, nil, "-c", aroundProgram)
	cmd.Path, cmd.Args, cmd.Stdin = probe.Path, slices.Concat(isolated, cmd.Args), strings.NewReader(program)
	want := "Received: news -> Hello, World!\n{'name': 'Alice', 'age': 30} True " + name + " 6379 1073741824\nlru 1.0 True\nvalue1\n"
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != want {
		t.Errorf("%v\n%s\nwant\n%s", err, out, want)
	}
}
