package cluster

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/rdb"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/migrate"
)

// keyLister is a migrate.Target that keeps the names of keys.
type keyLister struct {
	migrate.Nowhere
	names []string
}

func (l *keyLister) Key(k *rdb.Key, _ []byte) error {
	l.names = append(l.names, string(k.Name))
	return nil
}

// In the first cluster node c leads nothing, and is shown as a replica. In the second a node has no replica at all, and is
// shown as a primary without slots.
func TestClusterBackupOfRedisCLI(t *testing.T) {
	t.Parallel()
	tools := []string{testkit.Program(t, "redis-cli"), testkit.CLIBeside(t, "REDIS8", "redis-cli"), testkit.CLIBeside(t, "VALKEY9", "valkey-cli")}
	f := func(s story, primaries int) {
		fillForSalvage(s, s.Dial(s, a))
		want := keysAndLibraries(t, gathered(t, s.Nodes[a]))
		restored := systemtest.StartWithDebug(t, 1)
		for i, tool := range tools {
			folder, entry := t.TempDir(), s.Nodes[len(s.Nodes)-1-i].Addr
			systemtest.Contains(t, systemtest.RunTool(t, tool, "--cluster", "check", entry),
				"507 keys in "+strconv.Itoa(primaries), "All nodes agree about slots configuration", "All 16384 slots covered")
			if out := systemtest.RunTool(t, tool, "--cluster", "backup", entry, folder); !strings.Contains(out, "Backup created") || strings.Contains(out, "problems") {
				t.Fatalf("%s says %s", tool, out)
			}
			files, keys := systemtest.Files(t, folder, "*.rdb"), new(keyLister)
			for _, file := range files {
				if err := (migrate.RDB{Path: file}).Copy(t.Context(), keys); err != nil {
					t.Fatal(err)
				}
			}
			if len(files) != primaries || len(keys.names) != 508 {
				t.Errorf("%s has written %d keys to %d files", tool, len(keys.names), len(files))
			}
			systemtest.Succeeds(t, slices.Concat([]string{"import", "--to", restored.Addr, "--flush", "--replace"}, files)...)
			if got := keysAndLibraries(t, testkit.Connect(t, restored)); got != want {
				t.Errorf("the backup of %s has %s\nwant %s", tool, got, want)
			}
		}
	}
	unreplicated := story{t, testkit.NewCluster(t, 3, "--cluster-election-timeout", "1500", "--replication-factor", "1", "--cluster-shards", "2")}
	for node := range 3 {
		unreplicated.Start(t, node)
	}
	s := story{t, testkit.StartCluster(t, 3, "--cluster-election-timeout", "1500")}
	s.lead(a, "0 1")
	s.lead(b, "2 3")
	syncSendsTheSlotsThatWereShown(s)
	f(s, 2)
	unreplicated.Settle(t)
	f(unreplicated, 3)
}

// askThenSync sends CLUSTER NODES as redis-cli does, and returns a function that sends SYNC on that connection and returns the
// keys that come, or the error.
func askThenSync(s story, node int) (sync func() string) {
	conn, err := net.Dial("tcp", s.Nodes[node].Addr)
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(patience))
	in := bufio.NewReader(conn)
	ask := func(command string) (bulk io.Reader, refusal string) {
		_, err := io.WriteString(conn, command+"\r\n")
		line := ""
		for err == nil && strings.TrimSpace(line) == "" {
			line, err = in.ReadString('\n')
		}
		if err != nil {
			s.Fatal(err)
		}
		size, err := strconv.ParseInt(strings.TrimSpace(line[1:]), 10, 64)
		if err != nil {
			return nil, line
		}
		return io.LimitReader(in, size), ""
	}
	nodes, _ := ask("CLUSTER NODES")
	_, _ = io.Copy(io.Discard, nodes)
	return func() string {
		file, refusal := ask("SYNC")
		if file == nil {
			return refusal
		}
		var keys keyLister
		path := filepath.Join(s.TempDir(), "dump.rdb")
		text, err := io.ReadAll(file)
		if err = errors.Join(err, os.WriteFile(path, text, 0o600)); err == nil {
			err = migrate.RDB{Path: path}.Copy(s.Context(), &keys)
		}
		if err != nil {
			s.Fatal(err)
		}
		slices.Sort(keys.names)
		return strings.Join(keys.names, " ")
	}
}

// syncSendsTheSlotsThatWereShown is for an empty cluster in which a leads groups 0 and 1, and b the others.
func syncSendsTheSlotsThatWereShown(s story) {
	s.client(a).expect("SET a 1;SET b 1;SET c 1;SET d 1", "OK; OK; OK; OK")
	ofA, ofB, ofC := askThenSync(s, a), askThenSync(s, b), askThenSync(s, c)
	s.lead(b, "1")
	if got := ofA() + "; " + ofB(); got != k0+" "+k1+"; "+k3+" "+k2 {
		s.Errorf("a and b send %s", got)
	}
	systemtest.Contains(s, ofC(), "A cluster cannot be followed") // it was shown as a replica
	s.client(a).expect("FLUSHALL;SYNC", "OK; ERR A cluster cannot be followed…")
}
