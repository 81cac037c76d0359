package durable

import (
	"errors"

	"hyperkv/engine"
	"hyperkv/internal/effect"
	"hyperkv/persist/journal"
)

// A player repeats the log of a shard. With a backend it gathers effects, so that their values are read side by side.
type player struct {
	replayer *engine.Replayer
	engine   *engine.Engine
	gathered []engine.Change
	bytes    int
	skipped  func() // nil unless rejected effects are skipped
	// refused, if set, is told of each rejected effect that would refuse a start, and the replay goes on.
	refused func(err error)
}

// It gathers up to so many effects, or bytes.
const gatheredMax, gatheredBytesMax = 128, 1 << 20

// Play implements journal.Player.
func (p *player) Play(effects []journal.Effect, shared bool) error {
	if p.engine.Shards.Backend() == nil {
		for i := range effects {
			if err := p.replay(effects[i].Database, effects[i].Args, shared); err != nil {
				return err
			}
		}
		return nil
	}
	for _, e := range effects {
		p.gathered = append(p.gathered, engine.Change(effect.Clone(effect.Effect(e))))
		for _, arg := range e.Args {
			p.bytes += len(arg)
		}
	}
	if shared || len(p.gathered) >= gatheredMax || p.bytes >= gatheredBytesMax {
		return p.play(shared)
	}
	return nil
}

// SkipRejected implements journal.GapPlayer.
func (p *player) SkipRejected(skipped func()) { p.skipped = skipped }

func (p *player) replay(database int, args [][]byte, shared bool) error {
	err := p.replayer.Play(database, args, shared)
	switch _, rejected := errors.AsType[*engine.RejectedError](err); {
	case rejected && p.skipped != nil:
		p.skipped()
	case rejected && p.refused != nil:
		p.refused(err)
	default:
		return err
	}
	return nil
}

// Finish implements journal.Finisher.
func (p *player) Finish() error { return p.play(false) }

func (p *player) play(shared bool) error {
	changes := p.gathered
	if p.gathered, p.bytes = nil, 0; len(changes) == 0 {
		return nil
	}
	defer p.engine.Fetch(changes).End()
	for _, c := range changes {
		if err := p.replay(c.Database, c.Args, shared); err != nil {
			return err
		}
		// A short effect, such as SETRANGE or COPY, can make a large value.
		if shards := p.engine.Shards; shards.MayExceedLimit() {
			shards.AwaitRoom()
		}
	}
	return nil
}
