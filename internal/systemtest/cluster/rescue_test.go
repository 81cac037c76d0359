package cluster

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/rdb"
	"hyperkv/internal/slot"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// rescueFlags shorten the elections, of which each of these stories has several.
const rescueFlags = "--cluster-proxy all --cluster-election-timeout 1000"

// rescueCommands are those of the manual's story, in their order, with the addresses of the test's nodes.
func (s story) rescueCommands() (commands [][]string) {
	manual, err := os.ReadFile("../../../docs/cluster-runbook.md")
	if err != nil {
		s.Fatal(err)
	}
	_, text, _ := strings.Cut(string(manual), "\n### Rescue after losing a majority\n")
	text, _, _ = strings.Cut(text, "\n#")
	hosts := strings.NewReplacer("-h 10.0.0.1", fmt.Sprintf("-h %s -p %d --timeout %v", s.Host(a), testkit.NodePort, patience),
		"10.0.0.1", s.Host(a), "10.0.0.2", s.Host(b), "10.0.0.3", s.Host(c))
	for _, line := range regexp.MustCompile(`(?m)^ +hyperkv (.*)$`).FindAllStringSubmatch(text, -1) {
		commands = append(commands, strings.Fields(hosts.Replace(line[1])))
	}
	return commands
}

func (s story) prints(args []string, code int, want string) {
	s.Helper()
	if out, got := systemtest.Run(s, args...); got != code || !matches(out, want) {
		s.Fatalf("hyperkv %s: exit code %d\n%s\nwant %d and %s", strings.Join(args, " "), got, out, code, want)
	}
}

// loseAllBut kills the other nodes, and waits until the survivor has noticed.
func (s story) loseAllBut(survivor int) {
	s.Helper()
	for node := range s.Nodes {
		if node != survivor {
			s.Kill(s, node)
		}
	}
	s.Await(s, "the survivor to be alone", func(st *topology.Status) bool { return len(st.LostMajority()) == len(s.Nodes)-1 })
}

func TestRescueStory(t *testing.T) {
	tell(t, 3, rescueFlags, func(s story) {
		commands := s.rescueCommands()
		if len(commands) != 6 {
			s.Fatalf("the manual has these commands: %q", commands)
		}
		s.lead(c, "")
		x := s.client(a)
		x.fill("key", 1000, "v")
		x.expect("ACL SETUSER app on >secret +@all ~*;SET "+k0+" kept", "OK; OK")
		s.agree(a, b, c)
		s.Kill(s, a)
		s.client(c).expect("SET "+k0+" lost", "OK")
		s.Kill(s, b)
		s.Kill(s, c)
		s.Start(s, a)
		s.loseAllBut(a)

		s.prints(commands[0], 1, "DOWN…hyperkv cluster recover --lost b,c …")
		s.prints(commands[1], 0, "LOST NODE…Acknowledged writes to these slots are lost…Nothing has changed…recover --lost b,c --yes…")
		s.client(a).expect("CLUSTER RECOVER FORCE LOST b;CLUSTER RECOVER FORCE LOST a b c;CLUSTER RECOVER NOW LOST b c;CLUSTER RECOVER FORCE EMPTY LOST;CLUSTER INFO",
			`ERR node c does not answer…; ERR node a answers…; ERR syntax error; ERR syntax error; cluster_state:fail…`)
		s.prints(commands[2], 0, "…The cluster serves again, with 1 node.\nNow each key has 1 copy of 3…")
		x = s.client(a)
		x.expect("AUTH app secret;DBSIZE;GET "+k0+";SET "+k0+" new;CONFIG SET maxmemory-samples 7", "OK; 1001; kept; OK; OK")
		s.prints(commands[2], 0, "An earlier recovery…serves again…")

		// Somebody starts the lost nodes after all. They serve while they do not reach the survivor, and stop once they do.
		s.Kill(s, a)
		s.Start(s, b)
		s.Start(s, c)
		testkit.Eventually(s, "the old majority to serve", func() bool { return s.client(b).ask("GET "+k0) == "lost" })
		s.Start(s, a)
		for _, node := range []int{b, c} {
			s.ends(node, 0, "a recovery has given this node up")
			if err := os.RemoveAll(s.Dir(node)); err != nil {
				s.Fatal(err)
			}
		}

		s.Start(s, b, commands[3]...)
		s.Start(s, c, commands[4]...)
		s.Await(s, "three nodes", func(st *topology.Status) bool { return len(st.Topology.Nodes) == 3 })
		s.prints(commands[5], 0, "ok: 3 nodes…")
		s.agree(a, b, c)
		s.client(c).expect("DBSIZE;GET "+k0+";CONFIG GET maxmemory-samples", "1001; new; [maxmemory-samples 7]")
	})
}

func (s story) topologyFile(node int) string {
	return filepath.Join(s.Dir(node), "cluster", "topology.json")
}

func (s story) readTopology(node int) []byte {
	s.Helper()
	text, err := os.ReadFile(s.topologyFile(node))
	if err != nil {
		s.Fatal(err)
	}
	return text
}

func (s story) restartWithTopology(node int, text []byte) {
	s.Helper()
	s.Kill(s, node)
	if err := os.WriteFile(s.topologyFile(node), text, 0o600); err != nil {
		s.Fatal(err)
	}
	s.Start(s, node)
}

// The survivor has heard that the slots of shard 0 have moved to shard 1, but its logs end before the move.
func TestTopologyAheadOfLogsKeepsKeys(t *testing.T) {
	tell(t, 3, rescueFlags, func(s story) {
		s.lead(b, "")
		s.client(b).fill("key", 2000, "v")
		s.agree(a, b)
		s.Kill(s, a)
		s.operate(b, "move 0-4095 --to 1")
		s.Kill(s, b)
		s.Kill(s, c)
		s.restartWithTopology(a, s.readTopology(b))
		if out := s.operate(a, "recover --lost b,c --yes"); !strings.Contains(out, "have gone to the group that has their keys") {
			s.Error(out)
		}
		s.client(a).expectKeys("key", 2000)
	})
}

// expectKeys expects that the cluster has just the keys of a fill.
func (c client) expectKeys(prefix string, keys int) {
	c.Helper()
	var commands []string
	for i := range keys {
		commands = append(commands, fmt.Sprint("EXISTS ", prefix, i))
	}
	for some := range slices.Chunk(commands, 500) {
		if got := c.ask(strings.Join(some, ";")); strings.Trim(got, "1; ") != "" {
			c.Fatalf("%d keys of 500 are missing, from %s on: %.200s", strings.Count(got, "0"), some[0], got)
		}
	}
	c.expect("DBSIZE", strconv.Itoa(keys))
}

// The survivor keeps no log of the meta group, and its topology is older than a move and an import that its logs have.
func TestLogsAheadOfTopologyKeepKeys(t *testing.T) {
	tell(t, 4, rescueFlags, func(s story) {
		top := s.Settle(s).Topology
		survivor := slices.IndexFunc([]int{a, b, c, d}, func(node int) bool {
			n, _ := top.Find(testkit.NodeName(node))
			return !top.Groups[top.Meta()].Hosts(n.ID)
		})
		self, _ := top.Find(testkit.NodeName(survivor))
		var hosted, lost []int
		var others []string
		for number := range top.Meta() {
			if top.Groups[number].Hosts(self.ID) {
				hosted = append(hosted, number)
			} else {
				lost = append(lost, number)
			}
			if number != survivor {
				others = append(others, testkit.NodeName(number))
			}
		}
		s.lead(survivor, "")
		keys, x := []string{k0, k1, k2, k3}, s.client(survivor)
		moved, old := keys[hosted[0]], s.readTopology(survivor)
		x.expect("SET "+keys[lost[0]]+" gone", "OK")
		s.operate(survivor, fmt.Sprintf("move %d --to %d", slot.Of([]byte(moved)), hosted[1]))
		x.fill("{"+moved+"}", 300, "v")
		s.importKey(survivor, "{"+moved+"}300")
		s.loseAllBut(survivor)
		s.restartWithTopology(survivor, old)

		request := "recover --yes --lost " + strings.Join(others, ",")
		if out, code := s.tool(survivor, request); code == 0 || !strings.Contains(out, fmt.Sprintf("no replica survives of these groups: %d. --empty", lost[0])) {
			s.Fatal(out)
		}
		if out := s.operate(survivor, request+" --empty"); !matches(out, "…NO REPLICA…ALL KEYS…have gone to the group that has their keys…") {
			s.Error(out)
		}
		x = s.client(survivor)
		x.expectKeys("{"+moved+"}", 301)

		// Fences and receipts of the lost epochs are in the way of no move and no import.
		s.importKey(survivor, "{"+moved+"}301")
		s.operate(survivor, fmt.Sprintf("move %d --to %d", slot.Of([]byte(moved)), lost[0]))
		x.expectKeys("{"+moved+"}", 302)
	})
}

// importKey has hyperkv import add a string.
func (s story) importKey(node int, key string) {
	s.Helper()
	file, err := os.Create(filepath.Join(s.TempDir(), "dump.rdb"))
	if err != nil {
		s.Fatal(err)
	}
	defer file.Close()
	w := rdb.NewFileWriter(file, 10)
	w.SelectDB(0)
	w.Key([]byte(key), 0)
	w.Type(rdb.TypeString)
	w.Text([]byte("v"))
	if err := w.End(); err != nil {
		s.Fatal(err)
	}
	s.prints([]string{"import", file.Name(), "--to", s.Nodes[node].Addr}, 0, "…")
}

// Node b is lost first, so each commit needs the survivor, and no key may be lost wherever the move is cut off.
func TestRecoverInTheMiddleOfAMove(t *testing.T) {
	const keys = 20000
	tell(t, 3, rescueFlags+" --cluster-shards 2", func(s story) {
		s.lead(c, "")
		s.Kill(s, b)
		x := s.client(c)
		x.fill("key", keys, "v")
		x.expect("CLUSTER MOVE 0-8191 1", "OK")
		for copying := true; copying; { // until the source deletes its keys
			status := x.ask("CLUSTER STATUS")
			copying = strings.Contains(status, "move") && !strings.Contains(status, "handed")
		}
		s.loseAllBut(a)
		s.Log(s.operate(a, "recover --lost b,c --yes"))
		x = s.client(a)
		x.expectKeys("key", keys)
		s.expectStraysSaved(a)
		s.operate(a, "move 0-8191 --to 0")
		s.operate(a, "move 0-8191 --to 1")
		x.expectKeys("key", keys)
	})
}

// expectStraysSaved expects that each group with strays has left a file which hyperkv can read.
func (s story) expectStraysSaved(node int) {
	s.Helper()
	st := s.Await(s, "a status", func(*topology.Status) bool { return true })
	files, _ := filepath.Glob(filepath.Join(s.Dir(node), "cluster", "recovered-*"))
	if strays := st.Topology.LastRecovery().Strays; len(files) != len(strays) {
		s.Fatalf("the groups %v had strays, and the files are %q", strays, files)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil || !bytes.Contains(text, []byte("key")) {
			s.Errorf("%s has no keys: %v", file, err)
		}
		s.prints([]string{"check", file}, 0, "…")
	}
}

// With two copies on three nodes, one lost node takes the majority of some groups, but not that of the meta group.
func TestRecoveryWhileTheMetaGroupHasAMajority(t *testing.T) {
	tell(t, 3, rescueFlags+" --replication-factor 2", func(s story) {
		s.lead(a, "") // shard 0 with b, and shard 2 with c
		x := s.client(a)
		x.fill("key", 1000, "v")
		s.Kill(s, b)
		x.expect("SET "+k2+" kept", "OK")
		if out := s.operate(c, "recover --lost b --yes"); strings.Contains(out, "meta") || !strings.Contains(out, "serves again, with 2 nodes") {
			s.Error(out)
		}
		x.expect("DEL "+k2, "1")
		x.expectKeys("key", 1000)
		_ = s.Launch(s, b) // it may end before it answers
		s.ends(b, 0, "a recovery has given this node up")
		s.Settle(s)
		s.agree(a, c)
	})
}
