package journal

import (
	"encoding/binary"
	"testing"

	"hyperkv/internal/effect"
	"hyperkv/persist/disk"
)

// writeAsOlder makes the empty generation in use one of an older version, so that record writes shared units to it.
func writeAsOlder(t testing.TB, j *Journal) {
	t.Helper()
	m := j.meta.Load().ending(nil)
	m.Generations[len(m.Generations)-1].Linked = false
	if err := m.write(j.o.Disk, j.o.Dir); err != nil {
		t.Fatal(err)
	}
	j.meta.Store(m)
}

// writeUnordered makes the generation in use one without moments, as before orderedVersion.
func writeUnordered(t testing.TB, j *Journal) {
	t.Helper()
	if err := j.removeDurably(j.meta.Load().last(), momentsName); err != nil {
		t.Fatal(err)
	}
}

// openAs is openBehind for a journal that records in one of the formats.
func openAs(t testing.TB, d disk.Disk, shards int, s *snapshot, f format) (*Journal, Recovery, *world) {
	t.Helper()
	j, found, w := openWith(t, d, shards, s, f.staging)
	if f.older {
		writeAsOlder(t, j)
	}
	if f.unordered {
		writeUnordered(t, j)
	}
	return j, found, w
}

type format struct {
	older, unordered bool
	staging          Staging
}

func eachFormat(t *testing.T, test func(*testing.T, format)) {
	for name, f := range map[string]format{"older": {older: true}, "unordered": {unordered: true, staging: StagingOn}, "linked": {}, "staged": {staging: StagingOn}} {
		t.Run(name, func(t *testing.T) { test(t, f) })
	}
}

// recordShared records a unit of several shards as older versions did.
func recordShared(j *Journal, number uint64, shards []int, at func(i int) (int, [][]byte)) {
	var places []place
	for _, s := range shards {
		places = append(places, j.nextPlace(s))
	}
	p := binary.AppendUvarint(appendShared(nil, number, places), uint64(len(shards)))
	for i := range shards {
		database, args := at(i)
		p = effect.Append(p, database, args...)
	}
	for _, s := range shards {
		j.noteAppended(j.logs[s], j.logs[s].AppendNext(kindShared, 0, p))
	}
}

func appendShared(dst []byte, number uint64, places []place) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, number)
	dst = binary.AppendUvarint(dst, uint64(len(places)))
	for _, p := range places {
		dst = binary.AppendUvarint(dst, uint64(p.log))
		dst = binary.AppendUvarint(dst, p.lsn)
	}
	return dst
}
