package object

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestFillMakesTheHashThatSetMakes(t *testing.T) {
	r, l := rand.New(rand.NewPCG(1, 5)), DefaultLimits
	for round := range 200 {
		var pairs [][]byte
		model, deadline := map[string]modelMember{}, int64(round%2*1000)
		for i := range 1 + r.IntN(1<<(round%11)) {
			field, value := fmt.Sprint(i), randomText(r, 1<<r.IntN(11))
			pairs, model[field] = append(pairs, []byte(field), []byte(value)), modelMember{value: value, deadline: deadline}
		}
		emptyHome := func() *memberHome {
			h := &memberHome{}
			h.encoding, h.root = Listpack, []byte{0}
			return h
		}
		byField := emptyHome()
		for hash, i := HashOf(byField, &l, 0), 0; i < len(pairs); i += 2 {
			hash.Set(pairs[i], pairs[i+1], deadline)
		}
		if outgrows := OutgrowsPackedHash(&l, pairs); outgrows != (byField.encoding == Hashtable) {
			t.Fatalf("round %d: outgrows is %v for the encoding %v", round, outgrows, byField.encoding)
		}
		h := emptyHome()
		hash := HashOf(h, &l, 0)
		if hash.Fill(append(pairs[:len(pairs):len(pairs)], pairs[0], nil), deadline) || hash.Len() != 0 {
			t.Fatalf("round %d: a repeated field is taken", round)
		}
		if !hash.Fill(pairs, deadline) {
			t.Fatalf("round %d: %d fields are refused", round, len(model))
		}
		compareHash(t, h, &l, 0, model)
		for field := range model {
			hash.Delete([]byte(field))
		}
		h.empty(t)
	}
}

func TestAHashOfOneLongValueHasLittleOverhead(t *testing.T) {
	h, l := &memberHome{}, DefaultLimits
	h.encoding, h.root = Listpack, []byte{0}
	hash := HashOf(h, &l, 0)
	hash.Fill([][]byte{[]byte("field"), make([]byte, 100)}, 0)
	if bytes := NodeBytes(Hash, h.encoding, h.root, h.Nodes()); bytes < 105 || bytes > 160 {
		t.Errorf("%d bytes for 105", bytes)
	}
}
