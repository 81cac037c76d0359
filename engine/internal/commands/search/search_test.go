package search_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

func serve(t *testing.T, shards int, settings ...string) *familykit.Server {
	all := map[string]string{"enable_debug_command": "yes", "worker_threads": strconv.Itoa(shards), "search_timeout": "0"}
	for pair := range slices.Chunk(settings, 2) {
		all[pair[0]] = pair[1]
	}
	return familykit.Serve(t, all, embedded.Families()...)
}

// do runs a command that is written as in a transcript, and may not be refused.
func do(t testing.TB, c testkit.Doer, line string) resp.Value {
	t.Helper()
	words, err := testkit.Split(line)
	if err != nil {
		t.Fatal(err)
	}
	return testkit.Must(t, c, words...)
}

// says checks that a reply, as redis-cli shows it, contains a text.
func says(t *testing.T, c testkit.Doer, line, want string) {
	t.Helper()
	words, _ := testkit.Split(line)
	if got := testkit.Ask(t, c, words...); !strings.Contains(got, want) {
		t.Errorf("%.100s: %.300s, want %s", line, got, want)
	}
}

// count returns how many documents match.
func count(t testing.TB, c testkit.Doer, index, query string) int {
	t.Helper()
	return int(testkit.Must(t, c, "FT.SEARCH", index, query, "LIMIT", "0", "0", "DIALECT", "2").Elems[0].Int)
}

// fill runs so many commands in pipelines.
func fill(t testing.TB, c testkit.Client, n int, command func(i int) []string) {
	t.Helper()
	for from := 0; from < n; from += 100 {
		for i := from; i < min(from+100, n); i++ {
			if err := c.Send(command(i)...); err != nil {
				t.Fatal(err)
			}
		}
		for i := from; i < min(from+100, n); i++ {
			if reply, err := c.Receive(testkit.Patience); err != nil || reply.Err() != nil {
				t.Fatalf("command %d: %v, %v", i, reply, err)
			}
		}
	}
}

// fact returns a number of INFO.
func fact(t testing.TB, c testkit.Doer, section, name string) int {
	t.Helper()
	_, rest, _ := strings.Cut(do(t, c, "INFO "+section).Text(), "\n"+name+":")
	digits, _, _ := strings.Cut(rest, "\r")
	n, err := strconv.Atoi(digits)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// The reference Redis has no search, so it judges none of these transcripts.
func TestTranscripts(t *testing.T) {
	testkit.RunTranscripts(t, "testdata/*.txt", serve(t, 1), serve(t, 3))
}
