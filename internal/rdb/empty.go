package rdb

import "errors"

// emptyBytesMax is how long a value may be that holds nothing.
const emptyBytesMax = 64

// Empty says that a value that was read by Body.Raw holds nothing. Some versions of Redis have written such keys, and
// all pass over them when they load.
func Empty(t Type, raw []byte) bool {
	return len(raw) <= emptyBytesMax && t.Kind() != String && errors.Is(RawPayload(t, raw).Visit(Nothing{}), ErrEmpty)
}
