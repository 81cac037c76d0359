package random

import (
	"math"

	"hyperkv/resp"
	"hyperkv/shard"
)

const errCountRange resp.Error = "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"

// A Request is what HRANDFIELD, SRANDMEMBER and ZRANDMEMBER are asked for.
type Request struct {
	// Counted says that a number of members is asked for, and not just one.
	Counted bool
	// Pairs says that each member comes with its value or score.
	Pairs bool
	// count is how many members; below 0 the same ones may come several times.
	count int64
}

// Parse reads "[count [option]]", the arguments behind the key. The option asks for pairs; it
// is "" where there is none.
func Parse(args [][]byte, option string) (r Request, err error) {
	switch {
	case len(args) == 0:
		return r, nil
	case len(args) > 1 && option == "":
		return r, resp.ErrSyntax
	}
	r.Counted, r.Pairs = true, len(args) > 1
	var ok bool
	r.count, ok = resp.ParseInt(args[0])
	switch {
	case !ok:
		return r, resp.ErrNotInteger
	case r.count == math.MinInt64:
		return r, errCountRange
	case len(args) > 2 || r.Pairs && !resp.WordIs(args[1], option):
		return r, resp.ErrSyntax
	case r.Pairs && (r.count < -math.MaxInt64/2 || r.count > math.MaxInt64/2):
		return r, resp.ErrValueRange
	}
	return r, nil
}

// Reply answers the number of members that was asked for, out of size that there are. answer
// writes those of some ranks, which ascend.
func (r *Request) Reply(c *shard.Call, size int, answer func(ranks []int)) error {
	switch {
	case size == 0 || r.count == 0:
		return c.Reply.Array(0)
	case r.count < 0:
		return r.replyRepeatedly(c, size, answer)
	}
	count := int(min(r.count, int64(size)))
	r.begin(c.Reply, count)
	answer(Ranks(c, count, size))
	return nil
}

// replyRepeatedly chooses each member anew.
func (r *Request) replyRepeatedly(c *shard.Call, size int, answer func(ranks []int)) error {
	count, most := -r.count, c.RepeatedBytesMax()
	if count > int64(most) {
		return resp.ErrValueRange
	}
	start := c.Reply.Len()
	r.begin(c.Reply, int(count))
	one := make([]int, 1)
	for range count {
		if c.Reply.Len()-start > most {
			return resp.ErrValueRange
		}
		one[0] = Below(c, size)
		answer(one)
	}
	return nil
}

// begin begins a reply of so many members. In RESP3 each pair is an array of its own.
func (r *Request) begin(w *resp.Writer, count int) {
	if r.Pairs && w.Proto < 3 {
		count *= 2
	}
	w.Array(count)
}
