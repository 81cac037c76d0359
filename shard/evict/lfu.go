package evict

import "math"

// Under LFU the uses of a key fade: they are halved whenever the clock has gone on by halving ticks.
// So one number holds both their count and its time, and nothing has to visit keys to age them:
//
//	word = tick + halving × log2(uses)
//
// lfu-decay-time is one halving. Eviction adds more, as many as pays: see fading.
const (
	halving = 1024
	usesMax = 24 * halving // 16 million, in ticks

	// The counter of OBJECT FREQ begins at firstFrequency and ends at frequencyMax, as in Redis.
	firstFrequency = 5
	frequencyMax   = 255

	gainStep     = 16 // ticks between two of the gains
	gainFraction = 20 // bits of a gain behind the point
)

// gains are log2(1 + 2^-d) in ticks: what the smaller of two counts, d apart, adds to the larger.
var gains = func() (g [usesMax / gainStep]uint32) {
	for i := range g {
		d := (float64(i) + 0.5) * gainStep / halving
		g[i] = uint32(math.Log2(1+math.Exp2(-d)) * halving * (1 << gainFraction))
	}
	return g
}()

// addUse is the point of a key after one more use. Words have even ticks: chance decides which of two
// it is, so that small gains add up.
func addUse(word uint32, tick int64, chance uint64) int64 {
	point := pointOf(word&^reusedBit, tick)
	larger := max(point, tick)
	d := larger - min(point, tick)
	if d >= usesMax {
		return larger
	}
	return larger + int64(uint64(gains[d/gainStep])+chance>>(63-gainFraction))>>gainFraction
}

// Frequency is the counter that Redis has, on average, after as many uses as the key has left. There
// a counter that is n above the first takes n × lfu-log-factor + 1 uses to go on.
func (r *Rules) Frequency(word uint32, now int64) int {
	tick := r.tick(now)
	ahead := float64(pointOf(word&^reusedBit, tick)-tick) / halving
	if ahead <= 0 {
		return max(firstFrequency+int(math.Round(ahead)), 0)
	}
	n, factor := math.Round(math.Exp2(ahead))-1, float64(r.LogFactor)
	if b := 1 - factor/2; factor > 0 && n > 0 {
		n = (math.Sqrt(b*b+2*factor*n) - b) / factor
	}
	return int(min(firstFrequency+math.Round(n), frequencyMax))
}

// ticksFor is how far the word of a key with that Frequency lies ahead of the clock.
func (r *Rules) ticksFor(frequency int) int64 {
	n := float64(frequency - firstFrequency)
	if n <= 0 {
		return int64(n) * halving
	}
	uses := 1 + n + float64(r.LogFactor)*n*(n-1)/2
	return min(int64(math.Round(math.Log2(uses)*halving)), usesMax)
}

// fading finds how fast uses should fade. If victims that were never used again come back more
// often than those that were, new keys go too soon and old uses count for too much; and the other way
// round. Steady traffic so gets a long memory, and shifting traffic a short one.
type fading struct {
	rate       float64    // halvings while as many keys are evicted as there are
	gone, back [2]float64 // recent victims, and those that came back soon, by their reusedBit
	victims    int        // since the rate was last set
	owed       float64    // ticks that the clock has not been given yet
}

const (
	fadingMin   = 1.0 / 128
	fadingFirst = 1.0 / 32
	fadingMax   = 4
	// The rate is set fadingSteps times while as many keys are evicted as there are, but from no fewer
	// than fadingVictimsMin.
	fadingSteps      = 8
	fadingVictimsMin = 32
	// fadingDoubt is how many keys of each kind are taken to have come back at the common rate, so that
	// a few by chance decide nothing.
	fadingDoubt = 2
	// fadingMargin is how many times as often new keys have to come back for the rate to rise: to forget
	// costs more than to remember.
	fadingMargin = 1.25
	// fadingTicksMin is the least that the clock goes on by. Keys that came in between rank alike, and
	// chance chooses among them: a loop over more keys than fit then finds some.
	fadingTicksMin = halving / 8
)

// evicted notes a victim of a shard that has so many keys, and returns how far the clock is to go on,
// for one of so many shards.
func (f *fading) evicted(word uint32, keys, shards int) (ticks int64) {
	f.gone[word&reusedBit]++
	if f.victims++; f.victims < max(keys/fadingSteps, fadingVictimsMin) {
		return 0
	}
	f.owed += f.rate * halving * min(float64(f.victims)/float64(keys), 1)
	f.victims = 0
	common := (f.back[0] + f.back[1] + 1) / (f.gone[0] + f.gone[1])
	var returning [2]float64
	for i := range returning {
		returning[i] = (f.back[i] + fadingDoubt) / (f.gone[i] + fadingDoubt/common)
		f.gone[i] *= 1 - 1.0/fadingSteps
		f.back[i] *= 1 - 1.0/fadingSteps
	}
	f.rate = min(max(f.rate*math.Sqrt(returning[0]/returning[1]/fadingMargin), fadingMin), fadingMax)
	if f.owed < fadingTicksMin {
		return 0
	}
	ticks = int64(f.owed) / int64(shards)
	f.owed -= float64(ticks * int64(shards))
	return ticks
}
