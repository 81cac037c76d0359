package clock

import "time"

// To wake an idle process costs far more than any of its periodic jobs. So they share one beat, and wake it together.
// The beat follows the time of day, as the heartbeats of a cluster do.
const beat = 100 * time.Millisecond

// UntilBeat is the time to the next beat that is at least half a beat away.
func UntilBeat() time.Duration { return untilBeat(time.Duration(time.Now().UnixNano())) }

func untilBeat(now time.Duration) time.Duration { return beat + beat/2 - (now+beat/2)%beat }

// NewTicker is time.NewTicker for a job that lasts as long as the server. It begins again at a beat, which delays one tick by
// less than a period, and may undo an earlier Stop.
func NewTicker(period time.Duration) *time.Ticker {
	t := time.NewTicker(period)
	time.AfterFunc(UntilBeat(), func() { t.Reset(period) })
	return t
}
