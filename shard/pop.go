package shard

import (
	"hyperkv/resp"
	"hyperkv/shard/object"
)

// A PopRequest is what LMPOP and ZMPOP are asked for, and BLMPOP and BZMPOP: elements from one
// end of the first key that has some.
type PopRequest struct {
	Keys  [][]byte
	First bool  // from the end that the first of two words names, not the second
	Count int64 // at most so many, at least 1
}

// ParsePop reads "numkeys key [key ...] <first | second> [COUNT count]".
func ParsePop(args [][]byte, first, second string) (r PopRequest, err error) {
	keys, ok := resp.ParseInt(args[0])
	switch {
	case !ok || keys < 1:
		return r, resp.ErrNumKeysPositive
	case keys > int64(len(args)-2):
		return r, resp.ErrSyntax
	}
	r.Keys, args = args[1:1+keys], args[1+keys:]
	r.First, r.Count = resp.WordIs(args[0], first), 1
	if !r.First && !resp.WordIs(args[0], second) {
		return r, resp.ErrSyntax
	}
	if args = args[1:]; len(args) == 0 {
		return r, nil
	}
	if len(args) == 1 || !resp.WordIs(args[0], "COUNT") {
		return r, resp.ErrSyntax
	}
	if r.Count, ok = resp.ParseInt(args[1]); !ok || r.Count < 1 {
		return r, resp.ErrCountPositive
	}
	if len(args) > 2 {
		return r, resp.ErrSyntax
	}
	return r, nil
}

// OpenFirst is OpenForWrite for the first of several keys that is there. One of another type
// before it is an error.
func (d DB) OpenFirst(keys [][]byte, t object.Type) (*Collection, error) {
	return d.OpenFirstPortion(keys, t, OfQueues)
}

// OpenFirstPortion is OpenFirst with OpenPortionForWrite.
func (d DB) OpenFirstPortion(keys [][]byte, t object.Type, p *Portion) (*Collection, error) {
	for _, key := range keys {
		if v, err := d.OpenPortionForWrite(key, t, p); v != nil || err != nil {
			return v, err
		}
	}
	return nil, nil
}

// BlockFor is Block for a command that wants the first of several keys to hold something of a
// type; until is that of BlockUntil. A time-out is answered with a null array.
func (c *Call) BlockFor(keys [][]byte, t object.Type, until int64) error {
	return c.Block(Wait{Keys: keys, Type: t, Until: until, TimedOut: (*resp.Writer).NullArray})
}
