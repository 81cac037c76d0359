package engine

import "hyperkv/internal/clock"

// blockRetrier is the shard.Retrier of a blocked command. Safe for concurrent use.
type blockRetrier struct {
	session  *Session
	blocking *blocking
}

func (r blockRetrier) After(millis int64, f func()) clock.Timer {
	return r.session.engine.clock.AfterFunc(duration(millis), f)
}

// Permitted is false during CLIENT PAUSE, and for a wait that is being ended, as when the server becomes a replica.
func (r blockRetrier) Permitted() bool {
	return !r.session.engine.stalls.holdsLateWrite() && r.session.info.blocking.Load() == r.blocking
}
