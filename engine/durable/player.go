package durable

import (
	"errors"

	"hyperkv/engine"
	"hyperkv/internal/effect"
	"hyperkv/persist/journal"
)

// A player repeats the log of a shard. With a backend it gathers units, so that their values are read side by side.
type player struct {
	replayer *engine.Replayer
	engine   *engine.Engine
	skipped  func() // nil unless rejected effects are skipped
	// refused, if set, is told of each rejected effect that would refuse a start, and the replay goes on.
	refused func(err error)

	budget *loadBudget
	// gathered are the effects of the units that were put off. Unit i ends before gathered[ends[i]], and has steps[i].
	gathered []effect.Effect
	ends     []int
	steps    []journal.Step
	// bytes is the size of the arguments in gathered. The units are played when it reaches gatherBytes.
	bytes, gatherBytes int
}

// A player gathers up to so many effects, or bytes.
const gatheredMax, gatheredBytesMax = 128, 1 << 20

// Play implements journal.Player.
func (p *player) Play(effects []effect.Effect, shared bool) error {
	if p.engine.Shards.Backend() != nil {
		return p.PlayStep(effects, shared, journal.Step{})
	}
	for i := range effects {
		if err := p.replay(effects[i].Database, effects[i].Args, shared); err != nil {
			return err
		}
	}
	return nil
}

// PlayStep implements journal.Player, for an engine with a backend.
func (p *player) PlayStep(effects []effect.Effect, shared bool, step journal.Step) error {
	for _, e := range effects {
		for _, arg := range e.Args {
			p.bytes += len(arg)
		}
	}
	due := shared || len(p.gathered)+len(effects) >= gatheredMax || p.bytes >= p.gatherBytes
	for _, e := range effects {
		if !due { // otherwise the borrowed effect lives long enough
			e = effect.Clone(e)
		}
		p.gathered = append(p.gathered, e)
	}
	if p.ends, p.steps = append(p.ends, len(p.gathered)), append(p.steps, step); due {
		return p.play(shared)
	}
	return nil
}

// SkipRejected implements journal.Player.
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

// Finish implements journal.Player.
func (p *player) Finish() error { return p.play(false) }

// play plays the gathered units, in runs whose values fit into the budget.
func (p *player) play(shared bool) error {
	changes, ends, steps := p.gathered, p.ends, p.steps
	if p.gathered, p.ends, p.steps, p.bytes = nil, ends[:0], steps[:0], 0; len(ends) == 0 {
		return nil
	}
	begin := 0
	for _, run := range p.engine.SplitIntoRuns(changes, ends, p.budget.runBytes()) {
		if err := p.playRun(changes, begin, ends[:run.Units], steps, run.Bytes, shared); err != nil {
			return err
		}
		begin, ends, steps = ends[run.Units-1], ends[run.Units:], steps[run.Units:]
	}
	return nil
}

// playRun plays the units from changes[begin] on that have some ends, and bring so many bytes into memory.
func (p *player) playRun(changes []effect.Effect, begin int, ends []int, steps []journal.Step, bytes int64, shared bool) error {
	defer p.budget.release(p.budget.acquire(bytes))
	defer p.engine.Fetch(changes[begin:ends[len(ends)-1]]).End()
	for i, end := range ends {
		if err := steps[i].Apply(func() error { return p.playUnit(changes[begin:end], shared, steps[i].HasCursor()) }); err != nil {
			return err
		}
		if begin = end; p.engine.Shards.MayExceedLimit() {
			p.engine.AwaitLoad()
		}
	}
	return nil
}

// playUnit plays one unit. With holdsCursor, checkpoints wait for the end of the unit, so the unit must wait for none.
func (p *player) playUnit(unit []effect.Effect, shared, holdsCursor bool) error {
	for i, c := range unit {
		// A short effect, such as SETRANGE or COPY, can make a large value.
		switch shards := p.engine.Shards; {
		case i == 0 || !shards.MayExceedLimit():
		case holdsCursor:
			shards.MakeRoom()
		default:
			p.engine.AwaitLoad()
		}
		if err := p.replay(c.Database, c.Args, shared); err != nil {
			return err
		}
	}
	return nil
}
