package storage

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/server"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
)

// stopWithoutCheckpoint stops a node, and leaves its backend at the checkpoint before.
func stopWithoutCheckpoint(s inside, disk *backendtest.Memory) {
	disk.FailApply(errors.New("interrupted"))
	_ = s.stop() // its last checkpoint fails
	disk.FailApply(nil)
}

// nodeBehindHeavyBatch leaves a stopped node whose Raft log ends with one batch that changes all large values.
func nodeBehindHeavyBatch(t *testing.T, disk *backendtest.Memory, name string) (settings []string, digest string) {
	settings = []string{"data_dir=" + quickDir(t), "enable_clustering=yes", "cluster_shards=2", "cluster_allow_cross_slot=yes",
		"replication_factor=1", "node_id=n", fmt.Sprint("cluster_port=", testkit.FreePort(t)), "storage_checkpoint_interval=3600"}
	s := start(t, name, settings...)
	s.await("DEL none", "(integer) 0")
	s.fillLarge("APPEND $ @")
	s.do("SAVE", "DEBUG DEMOTE", "MULTI")
	s.eachLarge("APPEND $ !;INCR count")
	s.do("EXEC")
	digest = s.ask("DEBUG DIGEST")
	stopWithoutCheckpoint(s, disk)
	return append(settings, withinSmallLimit), digest
}

func TestAHeavyBatchStaysWithinLimit(t *testing.T) {
	testkit.Slow(t)
	disk, name := pretend()
	settings, digest := nodeBehindHeavyBatch(t, disk, name)
	var peak func() int64
	s, err := tryStartWatched(t, name, func(s *server.Server) { peak = watchData(s) }, settings...)
	must(t, err)
	s.await("GET count", strconv.Itoa(largeValues))
	wantPeakWithinLimit(t, peak())
	s.expect("DEBUG DIGEST", digest)
}

// The backend's last checkpoint has about half of the batch.
func TestAStartFromInsideAHeavyBatchRepeatsNothing(t *testing.T) {
	testkit.Slow(t)
	disk, name := pretend()
	settings, digest := nodeBehindHeavyBatch(t, disk, name)
	var values atomic.Int64
	disk.BeforeRead(func(table backend.Table, k backend.Key) {
		if table == backend.Values && k.Segment == 0 && values.Add(1) == largeValues/2 {
			disk.FailApply(errors.New("interrupted"))
		}
	})
	s := start(t, name, settings...)
	testkit.Eventually(t, "the middle of the batch", func() bool { return values.Load() > largeValues/2 })
	if checkpointsOf(s.server) < 2 {
		t.Error("no checkpoint was taken inside the batch")
	}
	disk.BeforeRead(nil)
	stopWithoutCheckpoint(s, disk)

	s = start(t, name, settings...)
	s.await("DEL none", "(integer) 0")
	s.expect("DEBUG DIGEST", digest)
}

// Each transaction counts before and after it changes more stored values than a follower loads at a time.
func TestStaleReadsSeeNoPartOfAHeavyBatch(t *testing.T) {
	testkit.Slow(t)
	const nodes, valuesEach = 3, 4
	cluster := testkit.StartCluster(t, nodes, "--storage-backend", anyReal(t), "--cluster-allow-cross-slot", "yes",
		"--max-memory", strconv.Itoa(smallLimit))
	c := client{cluster.Dial(t, 0), t}
	c.eachLarge(fmt.Sprintf("SETRANGE $ %d end", largeBytes))

	var done atomic.Bool
	var readers sync.WaitGroup
	defer readers.Wait()
	defer done.Store(true)
	for i := range nodes {
		reader := client{cluster.Dial(t, i), t}
		reader.do("CLIENT READLEVEL stale")
		readers.Go(func() {
			for !done.Load() {
				v, err := reader.Do("MGET", "before", "after")
				if err != nil || len(v.Elems) != 2 || v.Elems[0].Text() != v.Elems[1].Text() {
					t.Errorf("node %s answers %s, %v", testkit.NodeName(i), v.String(), err)
					return
				}
			}
		})
	}
	for first := 0; first < largeValues; first += valuesEach {
		c.do("MULTI", "INCR before")
		for i := range valuesEach {
			c.do(fmt.Sprintf("APPEND large%d !", first+i))
		}
		c.do("INCR after", "EXEC")
	}
	for i := range nodes {
		reader := client{cluster.Dial(t, i), t}
		reader.do("READONLY") // so that the node answers from its own copy, or not at all
		reader.await("GET after", fmt.Sprintf(`"%d"`, largeValues/valuesEach))
	}
}

func TestLeaveRoomDemotesValues(t *testing.T) {
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "max_memory=64MiB")
	s.fill("k", 8000)
	s.flushCheckpoint()
	set := s.server.Engine().Shards
	const leftBytes = 4 << 20
	before := set.Bytes() // not Used, which has the overhead of the test's whole process
	set.LeaveRoom(64<<20 - leftBytes)
	if after := set.Bytes(); before < leftBytes*3/2 || after > leftBytes {
		t.Errorf("the data took %d bytes, and then %d", before, after)
	}
	s.read("k", 0, 8000)
}
