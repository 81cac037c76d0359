package replicated

import (
	"io"
	"slices"
	"strconv"

	"hyperkv/cluster/group"
	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/config"
	"hyperkv/internal/effect"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// A trial is the group.Replayer of a check or a salvage. It loads and applies as a state does, but in an engine of its own that
// has one shard and no cluster. Each Load empties that engine, so a trial needs the memory of one group at a time.
// It belongs to one goroutine.
type trial struct {
	// engine is nil for a trial that decodes batches and runs no command.
	engine  *engine.Engine
	applier *engine.Applier
	shards  int // of the cluster
	decoder effect.Decoder
	fence   fence // the last one of the log
}

// newTrial makes a trial that runs commands. The caller closes its engine.
func newTrial(rules topology.Rules, families []engine.Family) (*trial, error) {
	// With any site_id the engine stores CRDT metadata, if the log has some.
	cfg, err := config.FromMap(map[string]string{"worker_threads": "1", "databases": strconv.Itoa(rules.Databases), "site_id": "1"})
	if err != nil {
		return nil, err
	}
	e, err := engine.New(engine.Options{Config: cfg, Families: families})
	if err != nil {
		return nil, err
	}
	e.Shards.ExpiryHeld.Add(1)
	return &trial{engine: e, applier: e.NewApplier(), shards: rules.Shards}, nil
}

// Load implements group.Replayer.
func (t *trial) Load(from io.Reader) error {
	h, blocks, err := readHead(from)
	if t.fence = h.Fence; err != nil || t.engine == nil {
		return err
	}
	t.dropLedger(topology.Site{})
	if err := t.repeat(flushAll); err != nil || from == nil {
		return err
	}
	loader, loaders := snapshot.NewLoader(t.engine, 0, t.engine.Shards.Router), map[uint64]*snapshot.Loader{}
	for index := range t.shards {
		loaders[uint64(index)] = loader
	}
	return loadBlocks(t.engine, blocks, loaders)
}

// Apply implements group.Replayer.
func (t *trial) Apply(b group.Batch) error {
	switch b.Origin {
	case originFences:
		return eachLine(b.Effects, func(f fence) { t.fence = f })
	case originSites:
		return eachLine(b.Effects, t.dropLedger)
	}
	defer t.decoder.Reset()
	changes, err := decodeBatch(&t.decoder, b.Effects)
	switch {
	case err != nil, b.Origin == originSamples:
		return err
	case b.Origin == originEffects:
		return t.repeat(changes)
	case b.Origin == originIntake:
		return t.repeat(slices.DeleteFunc(changes, isReceipt))
	}
	return unknownOrigin(b.Origin)
}

func (t *trial) repeat(changes []effect.Effect) (err error) {
	t.withTurn(func(s *shard.Shard) { err = t.applier.Repeat(s.Call(), changes) })
	return err
}

// dropLedger is what state.setSite does to the data.
func (t *trial) dropLedger(topology.Site) {
	t.withTurn(func(s *shard.Shard) { s.DropLedger(true) })
}

func (t *trial) withTurn(f func(*shard.Shard)) {
	if t.engine == nil {
		return
	}
	if s := t.engine.Shards.Shards[0]; s.Enter() {
		f(s)
		s.Exit()
	} else {
		s.Do(func() { f(s) })
	}
}
