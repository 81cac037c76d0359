package datatype

import (
	"bytes"
	"crypto/sha1"
	"testing"

	"hyperkv/internal/longcopy"
)

func TestLongDataHasTheDigestOfItsWhole(t *testing.T) {
	data := bytes.Repeat([]byte("abc"), longcopy.ChunkBytes-1)
	var d Digest
	if d.Add(data); d != sha1.Sum(data) {
		t.Errorf("%x", d)
	}
}
