package engine

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/cpu"
)

// A rateLimiter counts a tenant's commands, and admits so many per second. It is a token bucket that holds one second's tokens.
//
// Each event loop has a stripe, which takes tokens from the bucket a lease at a time. A command changes only its own stripe, and a
// refusal only reads the bucket. All stripes together hold at most 1/leaseParts of a second's tokens, or one token each.
//
// Safe for concurrent use.
type rateLimiter struct {
	stripes   []rateStripe
	perSecond atomic.Int64 // 0 is no limit
	_         cpu.CacheLinePad
	// fullAt is the monotonic time at which the bucket will be full again.
	fullAt atomic.Int64
	_      cpu.CacheLinePad
}

type rateStripe struct {
	tokens            atomic.Int64 // negative while the stripe owes for the calls of scripts
	commands, refused atomic.Uint64
	_                 cpu.CacheLinePad
}

const (
	secondNanos = int64(time.Second)
	leaseParts  = 100
	// debtSecondsMax bounds for how long one script can have its tenant refused.
	debtSecondsMax = 10
)

// setRate puts another limit into force, with a full bucket.
func (r *rateLimiter) setRate(perSecond int64) {
	if r.perSecond.Swap(perSecond) == perSecond {
		return
	}
	r.fullAt.Store(0)
	for i := range r.stripes {
		r.stripes[i].tokens.Store(0)
	}
}

func (r *rateLimiter) stripe(loop int) *rateStripe {
	return &r.stripes[uint(loop)%uint(len(r.stripes))]
}

// admits reports whether there is a token for a command on a loop, and counts a refusal. spend has to follow if the command runs.
func (r *rateLimiter) admits(loop int, now func() int64) bool {
	rate, s := r.perSecond.Load(), r.stripe(loop)
	if rate == 0 || s.tokens.Load() > 0 || r.refill(s, rate, now()) {
		return true
	}
	s.refused.Add(1)
	return false
}

// spend counts a command on a loop. Without a token, the stripe owes one.
func (r *rateLimiter) spend(loop int) {
	s := r.stripe(loop)
	if s.commands.Add(1); r.perSecond.Load() > 0 {
		s.tokens.Add(-1)
	}
}

// charge counts a command that cannot be refused. What the stripe owes is taken from the bucket a lease at a time, and may overdraw it.
func (r *rateLimiter) charge(loop int, now func() int64) { r.chargeMany(loop, 1, now) }

// chargeMany is charge for a number of commands.
func (r *rateLimiter) chargeMany(loop int, commands int64, now func() int64) {
	rate, s := r.perSecond.Load(), r.stripe(loop)
	if s.commands.Add(uint64(commands)); rate == 0 {
		return
	}
	owed := -s.tokens.Add(-commands)
	if owed < r.lease(rate) {
		return
	}
	cost, present := min(owed, (1+debtSecondsMax)*rate)*secondNanos/rate, now()
	for {
		at := r.fullAt.Load()
		if r.fullAt.CompareAndSwap(at, min(max(at, present)+cost, present+(1+debtSecondsMax)*secondNanos)) {
			s.tokens.Add(owed)
			return
		}
	}
}

func (r *rateLimiter) lease(rate int64) int64 { return max(rate/leaseParts/int64(len(r.stripes)), 1) }

// refill gives the stripe a lease, if the bucket has one.
func (r *rateLimiter) refill(s *rateStripe, rate, now int64) (leased bool) {
	lease := r.lease(rate)
	for {
		at := r.fullAt.Load()
		next := max(at, now) + lease*secondNanos/rate
		if next > now+secondNanos {
			return false
		}
		if r.fullAt.CompareAndSwap(at, next) {
			s.tokens.Add(lease)
			return true
		}
	}
}

// counts returns how many commands were admitted, and how many refused.
func (r *rateLimiter) counts() (commands, refused uint64) {
	for i := range r.stripes {
		commands += r.stripes[i].commands.Load()
		refused += r.stripes[i].refused.Load()
	}
	return commands, refused
}

func (r *rateLimiter) resetCounts() {
	for i := range r.stripes {
		r.stripes[i].commands.Store(0)
		r.stripes[i].refused.Store(0)
	}
}
