package evict

// Settings are what an operator says about the choice of keys.
type Settings struct {
	Policy
	Samples     int   // maxmemory-samples
	LogFactor   int   // lfu-log-factor
	DecayMillis int64 // lfu-decay-time; 0 for never
}

// Rules say what access words mean. All shards share them. Immutable but for the clock, and safe for
// concurrent use. Times are in milliseconds since the epoch.
type Rules struct {
	Settings
	clock *clock
}

const (
	wordMask = 1<<24 - 1
	// reusedBit is set, under ARC and LFU, in the word of a key that was used since it came.
	reusedBit = 1
	// aheadMax is how far a word may lie ahead of the clock: by its uses, or because the time of day
	// was set back. Any other lies behind it, and wraps after 194 days, as in Redis.
	aheadMax = 32 * halving
)

// NewRules returns the rules of noeviction.
func NewRules() *Rules { return &Rules{clock: newClock(0)} }

// With returns the rules for other settings. Keys keep their order among each other: those that
// were ranked by time lie behind all that are ranked by uses from now on, and the other way round.
func (r *Rules) With(s Settings, now int64) *Rules {
	if s == r.Settings {
		return r
	}
	next := &Rules{Settings: s, clock: r.clock}
	tick := r.tick(now)
	switch was, is := r.Order == LFU, s.Order == LFU; {
	case !was && !is:
		return next
	case !was:
		tick += firstFrequency * halving
	case !is:
		tick += usesMax
	}
	next.clock = newClock(tick - next.wallTick(now))
	// The marks outlast LFU, so that keys have their idle times back afterwards. A key that was used under LFU
	// then counts as idle since LFU began, at most.
	marks := *r.clock.marks.Load()
	if r.Order != LFU {
		marks = withMark(marks, mark{now / 1000, r.clock.lead.Load()})
	}
	next.clock.marks.Store(&marks)
	return next
}

func (r *Rules) wallTick(now int64) int64 {
	switch {
	case r.Order != LFU:
		return now / 1000
	case r.DecayMillis == 0:
		return 0
	}
	return now / r.DecayMillis * halving
}

func (r *Rules) tick(now int64) int64 { return r.wallTick(now) + r.clock.lead.Load() }

// Word is where the clock stands. Unless the policy Counts, it is the word of a key that is used now.
func (r *Rules) Word(now int64) uint32 { return uint32(r.tick(now)) & wordMask }

// pointOf is the tick that a word stands for, seen from the present one.
func pointOf(word uint32, tick int64) int64 {
	return tick + aheadMax - (tick+aheadMax-int64(word))&wordMask
}

// wordOf is the word for a tick where the policy Counts.
func wordOf(point int64, reused uint32) uint32 { return uint32(point)&wordMask&^reusedBit | reused }

// Usage is an access word as RDB files and RESTORE have it: for how many seconds the key was not
// used, and its counter of OBJECT FREQ. What is not known is -1.
type Usage struct {
	Idle      int64
	Frequency int
}

// Idle is for how many seconds a key was not used. LFU does not know.
func (r *Rules) Idle(word uint32, now int64) int64 {
	switch r.Order {
	case LFU:
		return 0
	case ARC:
		word |= reusedBit
	}
	return max(now/1000-r.clock.secondOf(pointOf(word, r.tick(now))), 0)
}

// Usage is what the policy needs to know of a key after a restart.
func (r *Rules) Usage(word uint32, now int64) Usage {
	switch {
	case r.Order == LFU:
		return Usage{-1, r.Frequency(word, now)}
	case r.Order == ARC && word&reusedBit != 0:
		return Usage{r.Idle(word, now), firstFrequency + 1}
	case r.Order == ARC, r.Order == LRU, r.Order == LRM:
		return Usage{r.Idle(word, now), -1}
	}
	return Usage{-1, -1}
}

// WordFor is the word of a key with that usage; ok is false if the policy learns nothing from it.
func (r *Rules) WordFor(u Usage, now int64) (word uint32, ok bool) {
	reused := uint32(0)
	if u.Frequency > firstFrequency {
		reused = reusedBit
	}
	tick := r.tick(now)
	if r.Order == LFU {
		return wordOf(tick+r.ticksFor(u.Frequency), reused), u.Frequency >= 0
	}
	oldest := tick + aheadMax - wordMask + reusedBit
	point := max(r.clock.tickOf(now/1000-min(max(u.Idle, 0), wordMask)), oldest)
	if r.Order == ARC {
		return wordOf(point, reused), u.Idle >= 0 || u.Frequency >= 0
	}
	return uint32(point) & wordMask, u.Idle >= 0
}
