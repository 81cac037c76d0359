package replicated

import (
	"sync/atomic"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/internal/clock"
)

// nodeClock is the machine's, but never before what a former leader has seen: keys would come back whose time was up.
// Safe for concurrent use.
type nodeClock struct {
	clock.System
	floorMillis, shiftMillis atomic.Int64
}

func (c *nodeClock) NowMillis() int64 {
	return max(c.System.NowMillis()+c.shiftMillis.Load(), c.floorMillis.Load())
}

func (c *nodeClock) Now() time.Time {
	return c.System.Now().Add(time.Duration(c.shiftMillis.Load()) * time.Millisecond)
}

// raise lets time stand still until it has reached that of a log. A clock that was far ahead is not waited for, or
// nothing would expire for as long.
func (c *nodeClock) raise(millis int64) {
	if millis-c.Now().UnixMilli() > node.ClockOffMax.Milliseconds() {
		return
	}
	for was := c.floorMillis.Load(); millis > max(was, c.Now().UnixMilli()) && !c.floorMillis.CompareAndSwap(was, millis); {
		was = c.floorMillis.Load()
	}
}

// ShiftClock implements engine.Cluster.
func (d *Dataset) ShiftClock(by time.Duration) {
	d.clock.shiftMillis.Store(by.Milliseconds())
	d.engine.Shards.ClockChanged()
}
