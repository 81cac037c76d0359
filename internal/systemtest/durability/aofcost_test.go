package durability

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// sendPipelines sends commands in pipelines of 16, and returns how many bytes that took.
func sendPipelines(t *testing.T, c *testkit.Conn, count int, command func(i int) []string) (sent int) {
	t.Helper()
	const depth = 16
	for from := 0; from < count; from += depth {
		var request []byte
		for i := range depth {
			request = resp.AppendCommandString(request, command(from+i)...)
		}
		if err := c.Write(request); err != nil {
			t.Fatal(err)
		}
		for range depth {
			if v, err := c.Receive(testkit.Patience); err != nil || v.Err() != nil {
				t.Fatal(v, err)
			}
		}
		sent += len(request)
	}
	return sent
}

// keyAndValue has 16 and 32 bytes.
func keyAndValue(i int) []string {
	return []string{fmt.Sprintf("key:%012d", i), strings.Repeat("v", 32)}
}

func TestAOFBytesDoNotGrowWithShards(t *testing.T) {
	for _, shards := range []int{2, 16, 64} {
		dir := t.TempDir()
		s := systemtest.StartDurable(t, dir, "everysec", shards)
		c := testkit.Connect(t, s)
		var empty int64
		err := filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
			if err == nil && !info.IsDir() {
				empty += info.Size()
			}
			return err
		})
		if err != nil || empty > int64(shards)*512<<10 {
			t.Errorf("an empty server of %d shards takes %d bytes, %v", shards, empty, err)
		}

		sent := sendPipelines(t, c, 1600, func(i int) []string {
			command := []string{"MSET"}
			for key := range 10 {
				command = append(command, keyAndValue(10*i+key)...)
			}
			return command
		})
		size := regexp.MustCompile(`aof_current_size:(\d+)`).FindStringSubmatch(testkit.Must(t, c, "INFO", "persistence").Text())
		if logged, _ := strconv.Atoi(size[1]); logged < sent*3/4 || logged > sent*16/10 {
			t.Errorf("%d shards: %d bytes of AOF for %d bytes of MSET", shards, logged, sent)
		}
		s.Kill()
	}
}

func TestAOFWritesDoNotGrowWithShards(t *testing.T) {
	testkit.MayTrace(t)
	const sets = 32_000
	for _, shards := range []int{2, 16, 64} {
		file := filepath.Join(t.TempDir(), "trace")
		s, err := testkit.LaunchBinary(t, testkit.Straced(file, "--seccomp-bpf", "-s", "0", "-e", "trace=pwrite64,fdatasync"),
			append(systemtest.DurableFlags(t.TempDir(), "everysec", shards), "--aof-staging", "yes")...)
		if err != nil {
			t.Fatal(err)
		}
		sendPipelines(t, testkit.Connect(t, s), sets, func(i int) []string { return append([]string{"SET"}, keyAndValue(i)...) })
		s.Stop()
		systemtest.Exits(t, s, 0)
		// The write before each sync is left out: their number depends on the seconds that the test takes.
		writes := 0
		for _, call := range traceOf(t, file) {
			if len(call.files) > 0 && logName.MatchString(call.files[0]) {
				writes += map[string]int{"pwrite64": 1, "fdatasync": -1}[call.name]
			}
		}
		if writes > sets/100 {
			t.Errorf("%d shards: %d writes to the AOF for %d SETs", shards, writes, sets)
		}
	}
}

// The disk fills in the middle of an MSET, so the next start has to begin a new generation, with no more room.
func TestStartOnDiskThatFilledInsideMSET(t *testing.T) {
	testkit.MayTrace(t)
	dir := systemtest.SmallDisk(t, "6m")
	s := systemtest.StartDurable(t, dir, "everysec", 4, "--snapshot-enabled", "no")
	c := testkit.Connect(t, s)
	end := testkit.Inject(t, s.PID, "fallocate:error=ENOSPC") // against which the reserve does not help
	acknowledged := 0
	for ; ; acknowledged++ {
		command := []string{"MSET"}
		for key := range 20 {
			command = append(command, keyAndValue(20*acknowledged+key)...)
		}
		if v, err := c.Do(command...); err != nil || v.Err() != nil {
			break
		}
	}
	s.Kill()
	end()
	if os.WriteFile(filepath.Join(dir, "ballast"), make([]byte, 6<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	s = systemtest.StartDurable(t, dir, "everysec", 4, "--snapshot-enabled", "no")
	testkit.Expect(t, testkit.Connect(t, s), fmt.Sprint("(integer) ", 20*acknowledged), "DBSIZE")
}
