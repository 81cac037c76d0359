package shard

import (
	"math"

	"hyperkv/resp"
)

// repeatedBytesMax is the default of Set.RepeatedBytesMax.
const repeatedBytesMax = 256 << 20

// ErrRepeats refuses a reply that Repeats.
const ErrRepeats resp.Error = "ERR the reply would be too long: the same data is in it again and again"

// allowanceBytesMin is less than any tenant's allowance. Nobody asks about a shorter reply.
const allowanceBytesMin = 1 << 20

// withinAllowance lowers a limit to what the connections of the client's tenant may hold.
func (c *Call) withinAllowance(limitBytes int) int {
	if c.obeysQuotas() && c.set.hooks.WithinAllowance != nil {
		return c.set.hooks.WithinAllowance(c.Client, limitBytes)
	}
	return limitBytes
}

// RepeatedBytesMax is that of the set, or the allowance of the client's tenant if that is less.
func (c *Call) RepeatedBytesMax() int { return c.withinAllowance(c.set.RepeatedBytesMax) }

// DeliveryBytesMax is how long a reply should get whose command also changes what it answers with, as XREADGROUP does. A tenant's
// connection would be closed for a much longer reply, and the changes would stay.
func (c *Call) DeliveryBytesMax() int { return c.withinAllowance(math.MaxInt) / 2 }

// Repeats says whether so many bytes are more than all data together and RepeatedBytesMax besides,
// so that most of them must be repetition. It is for replies of which honest clients may want
// much, too, by many names that differ. What a primary has done is not refused, for it may have had more data.
// For a tenant, the bound is its allowance, which is more than all its data.
func (c *Call) Repeats(bytes int) bool {
	return bytes > min(c.set.RepeatedBytesMax, allowanceBytesMin) && c.repeatsLong(bytes)
}

func (c *Call) repeatsLong(bytes int) bool {
	if c.withinAllowance(bytes) < bytes {
		return true
	}
	most := c.set.RepeatedBytesMax
	return bytes > most && int64(bytes) > int64(most)+c.set.Bytes() && (c.Client == nil || !c.Client.Primary)
}

// RepeatsWrites is Repeats for the bytes that the unit under way has written. What the unit has added to the
// call's shards is not published yet, and counts as data too.
func (c *Call) RepeatsWrites(bytes int) bool {
	if bytes <= c.RepeatedBytesMax() {
		return false
	}
	for _, s := range c.shards {
		s.measure()
		bytes -= int(s.footprint.bytes - s.footprint.publicBytes.Load())
	}
	return c.Repeats(bytes)
}
