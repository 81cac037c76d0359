package shard

import "testing"

func TestBundleEndsWhenATurnIsWanted(t *testing.T) {
	set := newSet(Options{Shards: 3, Databases: 1, Inline: true})
	var b Bundle
	if !b.Enter(set, []int{0, 1}) {
		t.Fatal("no bundle of idle shards")
	}
	held, other := set.Shards[:1], set.Shards[1]
	if !other.borrowBeside(held) {
		t.Error("eviction cannot reach the bundle's other shard")
	}
	if other.giveBackBeside(held); other.Idle() || !b.Allows(held[0]) {
		t.Error("eviction has ended the bundle")
	}
	if other.Enter() || b.Allows(held[0]) {
		t.Error("the bundle goes on while one of its turns is wanted")
	}
	if b.Exit(); !allIdle(set.Shards) {
		t.Error("a turn is left")
	}
}
