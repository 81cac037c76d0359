package sentinel

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// startRedisSentinel starts a Sentinel of Redis 8 that knows a master, a replica and another Sentinel.
func startRedisSentinel(t *testing.T, password string) string {
	_, master, _ := net.SplitHostPort(testkit.StartRedis8(t, "--repl-diskless-sync-delay", "0").Addr)
	replicaServer := testkit.StartRedis8(t, "--replicaof", "127.0.0.1", master)
	// A Sentinel reads INFO when it connects, and then every ten seconds. Of a replica that has not finished its first
	// synchronization, the Sentinel reports the link as "err" and a negative master-link-down-time.
	testkit.AwaitReply(t, testkit.Connect(t, replicaServer), "master_link_status:up", "INFO", "replication")
	_, replica, _ := net.SplitHostPort(replicaServer.Addr)
	ports := []int{testkit.FreePort(t), testkit.FreePort(t)}
	for i, port := range ports {
		dir := t.TempDir()
		settings := fmt.Sprintf("bind 127.0.0.1\nport %d\nrequirepass %s\nsentinel myid %040d\nsentinel monitor mymaster 127.0.0.1 %s 2\n"+
			"sentinel known-replica mymaster 127.0.0.1 %s\nsentinel known-sentinel mymaster 127.0.0.1 %d %040d\n", port, password, i, master, replica, ports[1-i], 1-i)
		if err := os.WriteFile(filepath.Join(dir, "sentinel.conf"), []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
		testkit.StartProcess(t, testkit.ProcessSpec{Program: os.Getenv("REDIS8"), Args: []string{"sentinel.conf", "--sentinel"}, Dir: dir})
	}
	address := "127.0.0.1:" + strconv.Itoa(ports[0])
	testkit.Eventually(t, "the Sentinel to reach the other servers", func() bool {
		conn, err := testkit.Dial("tcp", address)
		if err != nil {
			return false
		}
		defer conn.Close()
		seen := ""
		for _, line := range []string{"AUTH " + password, "SENTINEL MASTERS", "SENTINEL REPLICAS mymaster", "SENTINEL SENTINELS mymaster"} {
			v, _ := conn.Do(strings.Fields(line)...)
			seen += flatten(v)
		}
		return strings.Contains(seen, "flags master ") && strings.Contains(seen, "flags slave ") && strings.Contains(seen, "flags sentinel ") &&
			!strings.Contains(seen, "runid  ")
	})
	return address
}

// variable matches what differs between two servers: IDs, addresses and numbers. Each becomes one placeholder.
var variable = regexp.MustCompile(`\b[0-9a-f]{40}\b|\d+(\.\d+)+|\d+`)

// shape shows a reply with its types, field names and words. Of a list of entries it shows the first.
func shape(v resp.Value) string {
	if len(v.Elems) == 0 {
		return fmt.Sprintf("%c%q ", v.Kind, variable.ReplaceAllString(v.Text(), "#")) + map[bool]string{true: "null "}[v.Null]
	}
	elements := v.Elems
	if len(elements[0].Elems) > 0 {
		elements = elements[:1]
	}
	text := fmt.Sprintf("%c[", v.Kind)
	for _, e := range elements {
		text += shape(e)
	}
	return text + "] "
}

// A number at the end of a line, behind "→", is how many replies the line gets.
const judged = `PING
SENTINEL MASTERS
SUBSCRIBE +switch-master
HELLO 2
HELLO 3 AUTH default wrong
AUTH wrong
AUTH nobody sesame
AUTH a b c
AUTH sesame
AUTH default sesame
HELLO %d AUTH default sesame SETNAME app
HELLO
HELLO 4
HELLO x
HELLO 2 nonsense
CLIENT GETNAME
CLIENT SETNAME "a b"
CLIENT SETNAME other
CLIENT SETINFO lib-name some
CLIENT ID
CLIENT TRACKING ON OPTIN
CLIENT TRACKING off
CLIENT TRACKING maybe
CLIENT TRACKING
CLIENT NO-EVICT on
CLIENT NO-EVICT maybe
CLIENT NO-TOUCH ON
CLIENT nonsense
PING
PING text
PING a b
ROLE
INFO sentinel
INFO nonsense
SELECT 0
SENTINEL
SENTINEL nonsense
SENTINEL MASTERS
SENTINEL MASTERS mymaster
SENTINEL MASTER mymaster
SENTINEL MASTER other
SENTINEL MASTER
SENTINEL get-master-addr-by-name mymaster
SENTINEL get-master-addr-by-name other
SENTINEL REPLICAS mymaster
SENTINEL SLAVES mymaster
SENTINEL SLAVES other
SENTINEL SENTINELS mymaster
SENTINEL SENTINELS other
SENTINEL CKQUORUM mymaster
SENTINEL CKQUORUM other
SENTINEL FAILOVER other
SENTINEL MYID
UNSUBSCRIBE
SUBSCRIBE +switch-master +replica-reconf-done +switch-master→3
PSUBSCRIBE +switch*
PING
PING text
ROLE
UNSUBSCRIBE +switch-master unknown→2
UNSUBSCRIBE
PUNSUBSCRIBE
PING`

func TestRepliesHaveTheShapeOfRedisSentinel(t *testing.T) {
	judge := startRedisSentinel(t, "sesame")
	p := startPort(t, func(o *Options) { o.Password = "sesame" })
	for _, proto := range []int{2, 3} {
		ours, theirs := dial(t, p.address), dial(t, judge)
		for _, line := range strings.Split(fmt.Sprintf(judged, proto), "\n") {
			line, count, _ := strings.Cut(line, "→")
			replies, _ := strconv.Atoi(count)
			ask := func(c caller) (text string) {
				c.send(line)
				for range max(replies, 1) {
					v, err := c.Receive(time.Minute)
					if err != nil {
						t.Fatalf("%s: %v", line, err)
					}
					text += shape(v)
				}
				return text
			}
			if got, want := ask(ours), ask(theirs); got != want {
				t.Errorf("RESP%d %s\n got: %s\nwant: %s", proto, line, got, want)
			}
		}
		ours.expect("QUIT", "OK") // which Redis Sentinel does not know
		ours.hears("(closed)")
	}
}
