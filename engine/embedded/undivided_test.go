package embedded_test

import (
	"strconv"
	"sync/atomic"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/effect"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

// Without shard_inline every shard is busy. In parts, a crash or a failover could keep some keys of a write.
func TestWriteOfManyKeysIsOneRecord(t *testing.T) {
	c, err := config.FromMap(map[string]string{"shards": "4", "shard_inline": "no"})
	if err != nil {
		t.Fatal(err)
	}
	var records atomic.Int64
	e, err := engine.New(engine.Options{Config: c, Families: embedded.Families(), Effects: func([]*shard.Shard, []effect.Effect) { records.Add(1) }})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	client, err := e.NewClient()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, command := range []string{"MSET", "DEL", "MSET", "UNLINK"} {
		args := []string{command}
		for i := range 400 {
			args = append(args, strconv.Itoa(i))
		}
		testkit.Must(t, client, args...)
		if n := records.Swap(0); n != 1 {
			t.Errorf("%s has made %d records", command, n)
		}
	}
}
