package replicated

import (
	"errors"
	"fmt"
	"slices"

	"hyperkv/internal/effect"
	"hyperkv/internal/longcopy"
)

// What a batch of a group's log holds is told by its origin.
const (
	originEffects = iota // a batch in the encoding of package effect
	originFences         // JSON, one in a line
	originSamples        // as effects: see audit.go
	originIntake         // effects and receipts: see receipt.go
	originSites          // JSON, one in a line: see site.go
)

func unknownOrigin(origin uint8) error {
	return fmt.Errorf("a batch of kind %d: upgrade this node", origin)
}

var errMalformed = errors.New("effects of another node are malformed")

// decodeBatch is effect.Decoder.Batch for bytes of another node.
func decodeBatch(d *effect.Decoder, p []byte) ([]effect.Effect, error) {
	effects, ok := d.Batch(p)
	if !ok {
		return nil, errMalformed
	}
	if len(p) >= longcopy.HugeBytes {
		copyKeysOfLongValues(effects)
	}
	return effects, nil
}

// copyKeysOfLongValues gives the first argument of each effect with a long value its own memory. A shard may refer to the key of
// a command long after the command, and would keep the whole batch in memory.
func copyKeysOfLongValues(effects []effect.Effect) {
	for _, e := range effects {
		if len(e.Args) > 2 && slices.ContainsFunc(e.Args[2:], func(arg []byte) bool { return len(arg) > longcopy.ChunkBytes }) {
			e.Args[1] = longcopy.Clone(e.Args[1])
		}
	}
}
