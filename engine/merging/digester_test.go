package merging

import (
	"fmt"
	"testing"

	"hyperkv/internal/slot"
)

// Between the steps, keys of another partition come and go, so that the index splits and merges under the cursor.
func TestDigestInStepsCountsEachKeyOnce(t *testing.T) {
	w := newWorld(t, 1, 1, "{b}", "{f}") // whose partitions are close, and so on one shard
	defer w.close()
	s := w.sites[0]
	var idle PartitionSet
	idle.Add(slot.PartitionOf([]byte("{b}")))
	each := func(command, tag string, keys int, value ...string) {
		words := []string{command}
		for i := range keys {
			words = append(append(words, fmt.Sprint(tag, i)), value...)
		}
		s.ask(words...)
	}
	each("MSET", "{b}", 5000, "v")
	b, repeated := s.books[0], false
	var want uint64
	var d *Digester
	under(b, func() { want, d = b.Digest(idle), b.NewDigester(idle) })
	for step, more := 0, true; more; step++ {
		var err error
		if under(b, func() { more, err = d.Step() }); err != nil {
			t.Fatal(err)
		}
		if repeated = repeated || d.audit.walk.repeats; step%2 == 0 {
			each("MSET", "{f}", 3000+100*step, "v")
		} else {
			each("DEL", "{f}", 3000+100*step)
		}
	}
	if d.Sum() != want || want == 0 || !repeated {
		t.Errorf("the digest is %x, and at once %x; keys were repeated: %v", d.Sum(), want, repeated)
	}
}
