package keyspace

import "testing"

// Each key whose record is not prefetched stalls its burst for a cache miss.
func TestPrefetchFindsNearlyAllRecords(t *testing.T) {
	const keys = 200_000
	d := filled(keys, nil)
	defer d.Close()
	var buf [16]byte
	missed := 0
	for i := range keys {
		key := benchKey(&buf, uint64(i))
		if hash := Hash(key); d.index.at(hash).likelyRecord(hash) != d.Find(hash, key).ref {
			missed++
		}
	}
	if t.Logf("%d of %d records are not prefetched", missed, keys); missed > keys*5/100 {
		t.Fail()
	}
}
