package clock

const hasCounter = true

// counter is the time stamp counter.
func counter() int64
