package merging

import (
	"testing"
	"unsafe"

	"hyperkv/internal/slot"
)

// Each shard has a Book, and few of the partitions are its own.
func TestAuditHasNoRoomForPartitionsOfOtherShards(t *testing.T) {
	if bytes := unsafe.Sizeof(audit{}); bytes >= slot.Partitions {
		t.Errorf("an audit takes %d bytes, however few partitions its shard has", bytes)
	}
}

func TestAuditFreesItsColdKeysWhenItEnds(t *testing.T) {
	s := newWorld(t, 1, 1, "key").sites[0]
	defer s.close()
	s.ask("SET", "key", "v")
	s.each(func(b *Book) {
		b.audit.cold = make([]coldKey, 0, 100) // as after a step that has summed all cold keys
		for more := true; more; {
			more = b.Audit()
		}
		if room := cap(b.audit.cold); room > 0 {
			t.Errorf("the audit has ended, and keeps room for %d cold keys", room)
		}
	})
}
