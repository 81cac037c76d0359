package storage

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/internal/effect"
	"hyperkv/internal/testkit"
	"hyperkv/persist/datadir"
)

func (s inside) follow(primary inside) {
	s.do("REPLICAOF " + strings.Replace(primary.server.Addresses()[0], ":", " ", 1))
}

// Nothing would make room for the primary's dataset, so the replica keeps its own until checkpoints succeed again.
func TestFullSyncWaitsForABackendThatFails(t *testing.T) {
	t.Parallel()
	primary := start(t, "memory", "repl-diskless-sync-delay=0")
	primary.fill("k", 10)
	disk, name := pretend()
	replica := start(t, name)
	replica.do("SET own v")
	disk.FailApply(errors.New("not yet"))
	replica.expect("DEBUG DEMOTE", "not yet")
	replica.follow(primary)
	testkit.Eventually(t, "the attempt to end", func() bool { return primary.fact("sync_full") > 0 && primary.fact("connected_slaves") == 0 })
	if n := replica.ask("INFO keyspace"); !strings.Contains(n, "keys=1,") {
		t.Errorf("the replica has given up its dataset: %s", n)
	}
	disk.FailApply(nil)
	replica.await("INFO storage", "storage_failing:0")
	replica.do("REPLICAOF NO ONE") // so as not to wait for its next attempt
	replica.follow(primary)
	replica.await("INFO replication", "master_link_status:up")
	replica.expect("DEBUG DIGEST", primary.ask("DEBUG DIGEST"))
}

// The fingerprint of a saved place in the history of replication stands for log and snapshots. Without a log it says
// nothing of what a start finds in the backend, which here is put back to an earlier state.
func TestHistoryDoesNotGoOnFromABackendWithoutALog(t *testing.T) {
	needLMDB(t)
	t.Parallel()
	for _, last := range []string{"PING", "SAVE"} {
		t.Run(last, func(t *testing.T) {
			t.Parallel()
			dir, earlier := quickDir(t), filepath.Join(quickDir(t), "earlier")
			folder := filepath.Join(dir, datadir.Backend)
			settings := []string{"data_dir=" + dir, "aof_enabled=no", "repl-diskless-sync-delay=0", fmt.Sprint("port=", testkit.FreePort(t))}
			primary := start(t, "lmdb", settings...)
			primary.do("SET k earlier")
			if err := errors.Join(primary.stop(), os.CopyFS(earlier, os.DirFS(folder))); err != nil {
				t.Fatal(err)
			}

			primary = start(t, "lmdb", settings...)
			replica := start(t, "memory")
			replica.follow(primary)
			replica.await("GET k", "earlier")
			primary.do("SET k later", "WAIT 1 0", last)
			if err := errors.Join(primary.stop(), os.RemoveAll(folder), os.Rename(earlier, folder)); err != nil {
				t.Fatal(err)
			}

			primary = start(t, "lmdb", settings...)
			primary.expect("GET k", "earlier")
			testkit.Eventually(t, "the replica", func() bool { return primary.fact("sync_full")+primary.fact("sync_partial_ok") > 0 })
			if primary.fact("sync_full") == 0 {
				t.Fatal("the replica goes on with a write that the primary does not have")
			}
			replica.await("GET k", "earlier")
		})
	}
}

// peakOfBatch is the engine.ApplyProgress that notes the most memory that the dataset has had.
type peakOfBatch struct {
	t      *testing.T
	engine *engine.Engine
	bytes  int64
}

func (p *peakOfBatch) Settled(int)      {}
func (p *peakOfBatch) Failed(err error) { p.t.Error(err) }
func (p *peakOfBatch) Reported()        { p.bytes = max(p.bytes, p.engine.Shards.Bytes()) }

// Short commands of a primary can make large values, so a replica with a backend makes room between them.
func TestBatchOfReplicaStaysWithinLimit(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	e := start(t, name, "data_dir="+quickDir(t), withinSmallLimit).server.Engine()
	var changes []effect.Effect
	var ends []int
	for i := range 300 {
		changes = append(changes, effect.Effect{Args: bytes.Fields(fmt.Append(nil, "SETRANGE k", i, " 160000 end"))})
		ends = append(ends, len(changes))
	}
	peak := &peakOfBatch{t: t, engine: e}
	if e.NewApplier().ApplyBatch(changes, ends, peak); peak.bytes == 0 || peak.bytes > 3*smallLimit {
		t.Errorf("the dataset has had %d bytes in memory, under a limit of %d", peak.bytes, smallLimit)
	}
}

func TestReplicaThatCannotReadAValueResynchronizes(t *testing.T) {
	t.Parallel()
	const repairsMax = 3
	primary := start(t, "memory", "repl-diskless-sync-delay=0")
	primary.fill("k", 10)
	disk, name := pretend()
	replica := start(t, name)
	replica.follow(primary)
	replica.await("INFO replication", "master_link_status:up")
	failWrite := func() {
		replica.do("DEBUG DEMOTE")
		disk.FailValueReads(errors.New("bad sector"))
		primary.do("APPEND k1 more")
	}
	for round := range int64(repairsMax) {
		failWrite()
		testkit.Eventually(t, "a full resynchronization", func() bool { return primary.fact("sync_full") == round+2 })
		disk.FailValueReads(nil)
		primary.expect("WAIT 1 0", "1")
		replica.expect("DEBUG DIGEST", primary.ask("DEBUG DIGEST"))
	}
	failWrite()
	primary.await("INFO replication", "diverged=1")
	primary.expect("WAIT 1 100", "(integer) 0")
	primary.do("SET later v")
	replica.await("EXISTS later", "1")
	primary.wantFact("sync_full", 1+repairsMax)
	disk.FailValueReads(nil)
}
