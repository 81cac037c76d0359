package wal_test

import (
	"bytes"
	"testing"

	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// Pages that were given back read as zero.
func TestOpenGivesBackThePagesOfALongRecord(t *testing.T) {
	const recordBytes = 8 << 20
	o := wal.Options{Disk: disk.OS{}, Dir: t.TempDir()}
	var stale []byte
	for range 2 {
		l, _, err := wal.Open(o, false, func(r wal.Record) error {
			stale = r.Payload
			return nil
		})
		if err == nil {
			l.Append(2, 0, bytes.Repeat([]byte{'x'}, recordBytes))
			err = l.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if left := bytes.Count(stale, []byte{'x'}); len(stale) != recordBytes || left > recordBytes/8 {
		t.Errorf("%d of %d bytes are left", left, len(stale))
	}
}
