package storage

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"hyperkv/engine/snapshot"
	"hyperkv/internal/testkit"
)

// partedSnapshot is a heldSnapshot that takes blocks in parts, and notes the longest thing that it was given.
type partedSnapshot struct {
	heldSnapshot
	longest int
}

func (p *partedSnapshot) Write(shard int, b snapshot.Block) error {
	p.longest = max(p.longest, len(b.Bytes))
	return p.heldSnapshot.Write(shard, b)
}

func (p *partedSnapshot) OpenParts(shard int) io.WriteCloser {
	p.blocks[shard] = append(p.blocks[shard], snapshot.Block{Keys: 1})
	block := &p.blocks[shard][len(p.blocks[shard])-1]
	return snapshot.PartWriter(func(part []byte) error {
		block.Bytes, p.longest = append(block.Bytes, part...), max(p.longest, len(part))
		return nil
	})
}

func TestSnapshotReadsLargeValuesOnDiskInParts(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const elements, valueBytes = 3000, 3 << 20
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "appendonly=no", "max_memory=16mb", "worker_threads=1")
	s.do("JSON.SET document $ []", fmt.Sprint("BF.RESERVE bloom 0.001 ", valueBytes/2), fmt.Sprint("CF.RESERVE cuckoo ", valueBytes),
		fmt.Sprint("CMS.INITBYDIM counts ", valueBytes/16, " 4"), fmt.Sprint("TOPK.RESERVE top 50 ", valueBytes/32, " 4 0.9"), "TDIGEST.CREATE digest COMPRESSION 100000")
	for _, command := range []string{"APPEND string @", "HSETEX hash EX 99999 FIELDS 1 # @", "SADD set @", "ZADD zset # @", `JSON.ARRAPPEND document $ "@"`, "FT.SUGADD words word# 1 PAYLOAD @",
		"BF.ADD bloom #", "CF.ADD cuckoo #", "CMS.INCRBY counts # 1", "TOPK.ADD top #", "TDIGEST.ADD digest" + strings.Repeat(" #", 60)} {
		testkit.Load(t, s.Conn, elements, func(i int) []string {
			return strings.Fields(strings.NewReplacer("@", element(i, valueBytes/elements), "#", fmt.Sprint(i)).Replace(command))
		})
	}
	s.do("DEBUG DEMOTE", "HSET hash 7 changed", "ZADD zset 1 new") // which are paged, and differ from what is stored
	want, e := s.ask("DEBUG DIGEST"), s.server.Engine()
	sink := &partedSnapshot{heldSnapshot: heldSnapshot{router: e.Shards.Router, blocks: map[int][]snapshot.Block{}, over: make(chan error, 1)}}
	keys, err := snapshot.Take(t.Context(), e, snapshot.Options{Native: true}, sink)
	if sink.over <- err; keys != 11 || sink.longest > valueBytes/8 {
		t.Errorf("%d keys, and %d bytes at once", keys, sink.longest)
	}
	loaded := start(t, "memory", "appendonly=no")
	sink.loadInto(t, loaded)
	loaded.expect("DEBUG DIGEST", want)
}
