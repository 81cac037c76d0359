package shard

import "hyperkv/resp"

// repeatedBytesMax is the default of Set.RepeatedBytesMax.
const repeatedBytesMax = 256 << 20

// ErrRepeats refuses a reply that Repeats.
const ErrRepeats resp.Error = "ERR the reply would be too long: the same data is in it again and again"

// RepeatedBytesMax is that of the set.
func (c *Call) RepeatedBytesMax() int { return c.set.RepeatedBytesMax }

// Repeats says whether so many bytes are more than all data together and RepeatedBytesMax besides,
// so that most of them must be repetition. It is for replies of which honest clients may want
// much, too, by many names that differ. What a primary has done is not refused, for it may have had more data.
func (c *Call) Repeats(bytes int) bool {
	most := c.set.RepeatedBytesMax
	return bytes > most && int64(bytes) > int64(most)+c.set.Bytes() && (c.Client == nil || !c.Client.Primary)
}

// RepeatsWrites is Repeats for the bytes that the unit under way has written. What the unit has added to the
// call's shards is not published yet, and counts as data too.
func (c *Call) RepeatsWrites(bytes int) bool {
	if bytes <= c.set.RepeatedBytesMax {
		return false
	}
	for _, s := range c.shards {
		s.measure()
		bytes -= int(s.footprint.bytes - s.footprint.publicBytes.Load())
	}
	return c.Repeats(bytes)
}
