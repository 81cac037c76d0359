package hyperloglog

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
)

func TestSumRunsAgreesWithFirstRun(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200_000 {
		w := random.Uint64()
		ops := append(binary.LittleEndian.AppendUint64(nil, w), 0, 0)
		wantCount, wantBytes := 0, 0
		for r := firstRun(ops); wantBytes+r.bytes <= 8; r = firstRun(ops[wantBytes:]) {
			wantCount, wantBytes = wantCount+r.count, wantBytes+r.bytes
		}
		if count, bytes := sumRuns(w); count != wantCount || bytes != wantBytes {
			t.Fatalf("%x: %d registers in %d bytes, want %d in %d", ops, count, bytes, wantCount, wantBytes)
		}
	}
}
