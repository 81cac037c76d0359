package sites

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// sitesWithValuesOnDisk returns two sites with so many strings and lists of 100 KB, which the second one has only on disk.
func sitesWithValuesOnDisk(t *testing.T, keys int, key func(i int) string) (writer, cold *site) {
	all := newSites(t, 2)
	writer, cold = all[0], all[1]
	writer.start()
	cold.start("--storage-backend", "lmdb", "--enable-debug-command", "yes", "--worker-threads", "1")
	testkit.Load(t, writer.Conn, keys, func(i int) []string {
		return []string{[]string{"SET", "RPUSH"}[i%2], key(i), strings.Repeat("v", 100_000)}
	})
	agree(all...)
	cold.do("DEBUG DEMOTE")
	return writer, cold
}

func TestRemovalOrSetOfAnotherSiteReadsNoOldValue(t *testing.T) {
	const keys = 90
	key := func(i int) string { return "{hot}" + strconv.Itoa(i) }
	writer, cold := sitesWithValuesOnDisk(t, keys, key)
	loads := cold.fact("storage", "storage_loads_total")
	testkit.Load(t, writer.Conn, keys/3, func(i int) []string { return []string{"SET", key(2 * i), ""} })
	writer.do("SET {hot}last v")
	cold.await(`"v"`, "GET", "{hot}last")
	testkit.Expect(t, cold, `""`, "GET", key(0))
	writer.do("FLUSHALL")
	cold.await("(integer) 0", "DBSIZE")
	if agree(writer, cold); cold.fact("storage", "storage_loads_total") != loads {
		t.Errorf("%v values were read", cold.fact("storage", "storage_loads_total")-loads)
	}
}

// A new TTL is a few bytes on the link, and its merge reads the value.
func TestShortFrameForManyValuesOnDiskKeepsTheLimit(t *testing.T) {
	const keys, limit = 1000, 16 << 20
	writer, cold := sitesWithValuesOnDisk(t, keys, strconv.Itoa)
	cold.do(fmt.Sprint("CONFIG SET maxmemory ", limit), "CONFIG RESETSTAT")
	writer.do("CRDT.PAUSE 2")
	testkit.Load(t, writer.Conn, keys, func(i int) []string { return []string{"EXPIRE", strconv.Itoa(i), "100000"} })
	writer.do("CRDT.RESUME 2")
	var peak float64
	testkit.Eventually(t, "the TTLs", func() bool {
		peak = max(peak, cold.fact("memory", "used_memory_dataset"))
		return strings.Contains(testkit.Ask(t, cold, "INFO", "keyspace"), fmt.Sprint("expires=", keys))
	})
	if peak = max(peak, cold.fact("memory", "used_memory_dataset")); peak > 2*limit {
		t.Errorf("the data took %.0f bytes", peak)
	}
	agree(writer, cold)
}
