package datatypetest

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/shard/object"
)

const goldenFile = "testdata/golden.sums"

var recordFrom = flag.String("record-from", "", "write "+goldenFile+" from the replies of this hyperkv binary")

// goldenLines has a line for each sample of a type that a release has: its name, its digest, the length and SHA-256 of
// its DUMP, and the same after RESTORE. The last line is the digest of them all.
func goldenLines(c client) (lines []string) {
	sum := func(payload string) string { return fmt.Sprintf("%d %x", len(payload), sha256.Sum256([]byte(payload))) }
	eachSample(func(s *sample, key string) {
		if s.of >= object.JSON {
			return
		}
		c.run(key, s.build)
		payload := c.must("DUMP", key)
		c.must("RESTORE", key+":restored", "0", payload)
		digest := testkit.Must(c.t, c, "DEBUG", "DIGEST-VALUE", key).Elems[0].Text()
		lines = append(lines, strings.Join([]string{key, digest, sum(payload), sum(c.must("DUMP", key+":restored"))}, " "))
	})
	return append(lines, "dataset "+c.must("DEBUG", "DIGEST"))
}

// Payloads and digests cross between servers of different versions, so they stay as they are.
func TestDumpsAndDigestsAreGolden(t *testing.T) {
	if *recordFrom != "" {
		old, err := testkit.LaunchServer(t, func(port int) testkit.ProcessSpec {
			return testkit.ProcessSpec{Program: *recordFrom, Args: []string{"serve", "--host", "127.0.0.1", "--port", strconv.Itoa(port),
				"--metrics-port", "0", "--data-dir", t.TempDir(), "--enable-debug-command", "yes"}}
		})
		if err != nil {
			t.Fatal(err)
		}
		lines := goldenLines(client{testkit.Connect(t, old), t})
		if err := os.WriteFile(goldenFile, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	golden, err := os.ReadFile(goldenFile)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(goldenLines(start(t).client), "\n") + "\n"; got != string(golden) {
		t.Errorf("got\n%s\nwant\n%s", got, golden)
	}
}
