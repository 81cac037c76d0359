package server_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

func TestSlowCallsByCommand(t *testing.T) {
	s := familykit.Serve(t, map[string]string{"worker_threads": "8", "slowlog_log_slower_than": "-1"}, embedded.Families()...)
	c := dial(t, s, "SET a 1", "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 1",
		"SET a 2", "SET b 3", "MSET a 1 b 2 c 3", "CLIENT SETNAME x", "SLOWLOG RESET")
	f := func(command, want string) {
		t.Helper()
		stats := testkit.Must(t, c, "INFO", "commandstats").Text()
		if !regexp.MustCompile("cmdstat_" + regexp.QuoteMeta(command) + ":.*,failed_calls=0" + want + "\r\n").MatchString(stats) {
			t.Errorf("the line of %s does not end with %q:\n%s", command, want, stats)
		}
	}
	const times = `,slowlog_time_ms_sum=\d+\.\d\d,slowlog_time_ms_max=\d+\.\d\d`
	f("set", ",slowlog_count=2"+times)
	f("mset", ",slowlog_count=1"+times)
	f("client|setname", ",slowlog_count=1"+times)

	// A log without room takes no entries, and counts none.
	dial(t, s, "CONFIG SET slowlog-max-len 0", "CONFIG RESETSTAT", "SET a 1")
	f("set", "")
	c.expect("INFO stats", "slowlog_commands_count:0")
}

func TestExpiredFields(t *testing.T) {
	c := dial(t, familykit.Serve(t, nil, embedded.Families()...))
	c.expect("HSET h a 1 b 2 c 3", "(integer) 3")
	c.expect("INFO stats", "expired_fields:0")
	c.expect("HPEXPIRE h 1 FIELDS 2 a b", "2) (integer) 1")
	testkit.Eventually(t, "INFO counts the fields under the names of Redis and Valkey", func() bool {
		return strings.Contains(testkit.Must(t, c, "INFO", "stats").Text(), "expired_subkeys:2\r\nexpired_fields:2\r\n")
	})
}

func TestThreadsCountClientsAndTraffic(t *testing.T) {
	s := familykit.Serve(t, map[string]string{"worker_threads": "3"}, embedded.Families()...)
	const clients = 5
	var c caller
	for range clients {
		c = dial(t, s, "SET a 1")
	}
	lines := regexp.MustCompile(`io_thread_\d+:commands=\d+,clients=(\d+),reads=(\d+),writes=(\d+)`)
	testkit.Eventually(t, "the threads add up to the clients, each with a read and a write", func() bool {
		var sums [3]int
		for _, line := range lines.FindAllStringSubmatch(testkit.Must(t, c, "INFO", "threads").Text(), -1) {
			for i := range sums {
				n, _ := strconv.Atoi(line[1+i]) // the pattern has matched digits
				sums[i] += n
			}
		}
		return sums[0] == clients && sums[1] >= clients && sums[2] >= clients
	})
}
