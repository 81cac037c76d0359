//go:build linux

package chaos

import (
	"errors"
	"strings"
)

// These operations are no faults by themselves, but meet the faults that overlap them.
func init() {
	faults = append(faults, fault{"large-value", theServer, writeLargeValue}, fault{"unset", theServer, setAndUnset})
}

// writeLargeValue writes a value that is recorded in parts, and soon expires.
func writeLargeValue(r *run, nodes []*node) error {
	if r.smallDisks {
		return errors.New("the value might fill a disk")
	}
	_, err := nodes[0].ask("SET", pick(r.rand, tags[:]...)+"large", strings.Repeat("x", 3<<20), "PX", "3000")
	return err
}

// setAndUnset changes another setting than that of sharedState, whose history would lack these changes.
func setAndUnset(r *run, nodes []*node) error {
	return errors.Join(r.tell(nodes[0], "CONFIG", "SET", "acllog-max-len", "77"), r.tell(nodes[1], "CONFIG", "UNSET", "acllog-max-len"))
}
