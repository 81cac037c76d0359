package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// Three nodes, and three machines with a Redis and a Sentinel each, go through the same faults and are asked the same.
// The commands that only concern a connection are compared in internal/tools/sentinel.

const (
	sentinelQueries = "PING; ROLE; INFO sentinel; SENTINEL MYID; SENTINEL MASTERS; SENTINEL MASTER mymaster; SENTINEL REPLICAS mymaster; " +
		"SENTINEL SLAVES mymaster; SENTINEL SENTINELS mymaster; SENTINEL CKQUORUM mymaster; SENTINEL FAILOVER other; " +
		"SENTINEL GET-MASTER-ADDR-BY-NAME other; SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"
	judgePort, judgeSentinelPort = "7415", "7416"
)

// redisMachines run on the hosts of a story's nodes. The first master is a, and only b can succeed it.
type redisMachines struct {
	story
	dirs      [3]string
	processes [3][]*testkit.Process
}

func startRedisMachines(s story) *redisMachines {
	m := &redisMachines{story: s}
	for node := range 3 {
		m.dirs[node] = s.TempDir()
		common := fmt.Sprintf("bind %s\nbind-source-addr %[1]s\nprotected-mode no\n", s.Host(node))
		master := s.Host(a) + " " + judgePort
		role := [...]string{a: "", b: "replicaof " + master, c: "replica-priority 0\nreplicaof " + master}[node]
		for file, settings := range map[string]string{
			"redis.conf": "port " + judgePort + "\nrepl-diskless-sync-delay 0\n" + role,
			"sentinel.conf": "port " + judgeSentinelPort + "\nsentinel monitor mymaster " + master + " 2\n" +
				"sentinel down-after-milliseconds mymaster 8000",
		} {
			if err := os.WriteFile(filepath.Join(m.dirs[node], file), []byte(common+settings+"\n"), 0o600); err != nil {
				s.Fatal(err)
			}
		}
		m.boot(node)
	}
	return m
}

func (m *redisMachines) boot(node int) {
	m.processes[node] = nil
	for _, args := range [][]string{{"redis.conf"}, {"sentinel.conf", "--sentinel"}} {
		p := testkit.StartProcess(m, testkit.ProcessSpec{Program: testkit.NamedProgram(m, "REDIS8"), Args: args, Dir: m.dirs[node], CallerStops: true})
		m.Cleanup(func() { p.Kill() })
		m.processes[node] = append(m.processes[node], p)
	}
}

func (m *redisMachines) sendSignal(signal syscall.Signal, node int) {
	for _, p := range m.processes[node] {
		if err := p.Signal(signal); err != nil {
			m.Fatal(err)
		}
	}
}

var (
	sentinelID = regexp.MustCompile(`\b[0-9a-f]{40}\b`)
	// measuredField matches the fields whose numbers are times, positions or settings.
	measuredField = regexp.MustCompile(`(\b(?:link-\S+|last-\S+|\S+-(?:time|timeout|milliseconds|refresh|epoch|offset|priority)) \$|tilt\w*:)-?\d+`)
)

// neutral replaces addresses, IDs and measured numbers by what is the same for both systems.
func (s story) neutral(text string) string {
	text = measuredField.ReplaceAllString(sentinelID.ReplaceAllString(text, "ID"), "$1#")
	return strings.NewReplacer(s.Host(a), "a", s.Host(b), "b", s.Host(c), "c",
		judgePort, "6379", fmt.Sprint(testkit.NodePort), "6379", judgeSentinelPort, "26379", sentinelPort, "26379").Replace(text)
}

// typed shows a reply with its RESP types. A list of entries has no order, and is sorted.
func (s story) typed(v resp.Value) string {
	if len(v.Elems) == 0 {
		return fmt.Sprintf("%c%s", v.Kind, v.Text()) + map[bool]string{true: "null"}[v.Null]
	}
	var elements []string
	for _, e := range v.Elems {
		elements = append(elements, s.typed(e))
	}
	if len(v.Elems[0].Elems) > 0 {
		slices.Sort(elements)
	}
	return s.neutral(fmt.Sprintf("%c[%s]", v.Kind, strings.Join(elements, " ")))
}

func (s story) askSentinel(address, proto, query string) string {
	conn, err := testkit.Dial("tcp", address)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	_, _ = conn.Do("HELLO", proto) // the query fails too
	v, err := conn.Do(strings.Fields(query)...)
	if err != nil {
		return "(closed)"
	}
	return s.neutral(s.typed(v))
}

// sentinelsAgree waits until both Sentinels of a node give the same replies, but for what excused matches, which may be nil.
func (s story) sentinelsAgree(state string, node int, excused *regexp.Regexp) {
	s.Helper()
	for _, proto := range []string{"2", "3"} {
		for query := range strings.SplitSeq(sentinelQueries, "; ") {
			var got, want string
			describe := func() string { return fmt.Sprintf("%s, RESP%s %s\n got: %s\nwant: %s", state, proto, query, got, want) }
			testkit.Eventually(s, testkit.Last(describe), func() bool {
				got, want = s.askSentinel(s.sentinelAddress(node), proto, query), s.askSentinel(s.Host(node)+":"+judgeSentinelPort, proto, query)
				return got == want || excused != nil && excused.ReplaceAllString(got, "") == excused.ReplaceAllString(want, "")
			})
			s.Log(describe())
		}
	}
}

// allHear waits until each subscriber has got the events, in any order and among others.
func (s story) allHear(subscribers []client, events ...string) {
	s.Helper()
	for i, subscriber := range subscribers {
		for missing := slices.Clone(events); len(missing) > 0; {
			heard := s.neutral(subscriber.next())
			if s.Logf("subscriber %d: %s", i, heard); !strings.HasPrefix(heard, "[pmessage ") {
				s.Fatalf("subscriber %d misses %q", i, missing)
			}
			missing = slices.DeleteFunc(missing, func(event string) bool { return heard == "[pmessage * "+event+"]" })
		}
	}
}

// manualNamesEachCommand fails if the Sentinel has a command of which the manual says nothing.
func (s story) manualNamesEachCommand(sentinel client) {
	_, manual, _ := strings.Cut(systemtest.Read(s, "../../../docs/reference/sentinel.md"), "\n## Commands of the Sentinel port\n")
	for _, name := range testkit.Must(s, sentinel, "COMMAND", "LIST").Elems {
		command, subcommand, _ := strings.Cut(strings.ToUpper(name.Text()), "|")
		if command == "ACL" || command == "COMMAND" { // missing as a whole
			subcommand = ""
		}
		if !regexp.MustCompile(`\b` + command + `\b[^|]*\b` + subcommand + `\b`).MatchString(manual) {
			s.Errorf("docs/reference/sentinel.md does not name %s", name.Text())
		}
	}
}

// With -v, the test prints the transcript.
func TestSentinelPortAgainstRedisThroughFaults(t *testing.T) {
	tell(t, 3, sentinelFlags, func(s story) {
		redis := startRedisMachines(s)
		both := func(node int) []client {
			return []client{s.sentinel(node), {s, testkit.ConnectTo(s, "tcp", s.Host(node)+":"+judgeSentinelPort)}}
		}
		s.lead(a, "")
		for node := range 3 {
			s.sentinelsAgree("healthy", node, nil)
		}
		s.manualNamesEachCommand(both(c)[1])
		subscribers := both(c)
		for _, subscriber := range subscribers {
			subscriber.expect("PSUBSCRIBE *", "[psubscribe * 1]")
		}

		s.Kill(s, b)
		redis.sendSignal(syscall.SIGKILL, b)
		s.allHear(subscribers, "+sdown slave b:6379 b 6379 @ mymaster a 6379", "+sdown sentinel ID b 26379 @ mymaster a 6379")
		const staleLink = `master-link-status \$\w+` // Redis repeats what the replica has said last
		s.sentinelsAgree("b is down", c, regexp.MustCompile(staleLink))

		s.Start(s, b)
		redis.boot(b)
		s.allHear(subscribers, "-sdown slave b:6379 b 6379 @ mymaster a 6379", "-sdown sentinel ID b 26379 @ mymaster a 6379")
		s.sentinelsAgree("restarted", b, nil)
		s.sentinelsAgree("b has restarted", c, nil)

		s.Settle(s)
		for _, sentinel := range both(c) {
			sentinel.awaits("SENTINEL FAILOVER mymaster", "OK")
		}
		s.allHear(subscribers, "+switch-master mymaster a 6379 b 6379", "+slave slave a:6379 a 6379 @ mymaster b 6379")
		for node := range 3 {
			s.sentinelsAgree("after a failover", node, nil)
		}

		s.signal(syscall.SIGSTOP, a, b)
		defer s.signal(syscall.SIGCONT, a, b)
		redis.sendSignal(syscall.SIGSTOP, a)
		redis.sendSignal(syscall.SIGSTOP, b)
		s.allHear(subscribers, "+sdown master mymaster b 6379")
		// A lone Sentinel never says o_down, still connects to a stopped process, and names the last master.
		s.sentinelsAgree("cut off", c, regexp.MustCompile(staleLink+`|o_down,|\$o-down-time \$# |status=[os]down|,disconnected|^\*\[\$b \$6379\]$|^\(closed\)$`))
	})
}
