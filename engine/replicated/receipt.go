package replicated

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"

	"hyperkv/cluster/group"
	"hyperkv/internal/effect"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// An Intake tells the leader of a group, again and again until one answers:
//
//	deed │ group │ receipt 16 │ effects
//
// The receipt enters the group's log in one record with what the effects have done. So each later leader has both or
// neither, and nothing is done twice.
const (
	deedWrite = iota // answered by why effects have failed, as JSON
	deedPurge        // of the intake's slots, in the databases of the effects
	deedRead         // of the keys that the effects name, answered by effects that make them

	receiptBytes    = 16
	deedHeaderBytes = 2 + receiptBytes
)

// A receipt names a deed of a node: the epoch of its intake, and its number in that. Later ones are greater.
type receipt [2]uint64

func (r receipt) bytes() []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, r[0]), r[1])
}

func receiptOf(p []byte) receipt {
	return receipt{binary.LittleEndian.Uint64(p), binary.LittleEndian.Uint64(p[8:])}
}

// A deed is one, at the leader.
type deed struct {
	*state
	as      *lead
	from    string
	receipt receipt
	changes []effect.Effect
}

func (d *Dataset) answerDeed(ctx context.Context, from string, message []byte) (answer []byte, err error) {
	if d.topology.Load() == nil || len(message) < deedHeaderBytes || int(message[1]) >= len(d.states) {
		return nil, errMalformed
	}
	s := d.states[message[1]]
	x := deed{state: s, as: s.lead.Load(), from: from, receipt: receiptOf(message[2:])}
	switch x.changes, err = decodeBatch(new(effect.Decoder), message[deedHeaderBytes:]); {
	case err != nil:
	case x.as == nil:
		err = group.ErrNotLeader
	case message[0] == deedWrite:
		answer, err = x.write()
	case message[0] == deedPurge:
		err = x.purge(ctx)
	case message[0] == deedRead:
		answer, err = x.read()
	default:
		err = errMalformed
	}
	if err != nil {
		return nil, err
	}
	return answer, x.as.commit(ctx)
}

// unlessDone is asLeader, but does not call f once the group has this receipt or a later one.
func (x *deed) unlessDone(f func(*shard.Call) error) error {
	return x.asLeader(x.as, func(c *shard.Call) error {
		if x.topology.Load().Intakes[x.from].Epoch != x.receipt[0] {
			return errors.New("the leader knows of no such intake")
		}
		if last := x.receipts[topology.Name(x.from)]; slices.Compare(last[:], x.receipt[:]) >= 0 {
			return nil
		}
		return f(c)
	})
}

// failuresMax is of how many effects of a deed it is told why they have failed.
const failuresMax = 1024

func (x *deed) write() ([]byte, error) {
	var failures []string
	applier, name := x.engine.NewApplier(), topology.Name(x.from)
	err := x.unlessDone(func(c *shard.Call) error {
		c.BeginUnit()
		for i := range x.changes {
			if err := applier.Repeat(c, x.changes[i:i+1]); err != nil && len(failures) < failuresMax {
				failures = append(failures, err.Error())
			}
		}
		x.keepReceipt(name, x.receipt)
		x.as.receipt = effect.Append(nil, 0, nil, []byte(name), x.receipt.bytes())
		return timeless(c, func(c *shard.Call) error {
			if c.EndUnit(); x.as.receipt != nil { // nothing has changed
				x.record(x.shards, nil)
			}
			return nil
		})
	})
	answer, _ := json.Marshal(failures) // texts cannot fail
	return answer, err
}

func (s *state) keepReceipt(name string, r receipt) {
	if s.receipts == nil {
		s.receipts = map[string]receipt{}
	}
	s.receipts[name] = r
}

// takeReceipts keeps those among the effects of a batch, where they have no name, and returns the others.
func (s *state) takeReceipts(changes []effect.Effect) []effect.Effect {
	return slices.DeleteFunc(changes, func(c effect.Effect) bool {
		is := isReceipt(c)
		if is {
			s.keepReceipt(string(c.Args[1]), receiptOf(c.Args[2]))
		}
		return is
	})
}

func isReceipt(c effect.Effect) bool {
	return len(c.Args) == 3 && len(c.Args[0]) == 0 && len(c.Args[2]) == receiptBytes
}

// purge needs no receipt: done again, it finds nothing until the next write, and that ends it.
func (x *deed) purge(ctx context.Context) (err error) {
	for _, sh := range x.shards {
		for i := 0; i < len(x.changes) && err == nil; i++ {
			err = x.purgeShard(ctx, sh, x.changes[i].Database)
		}
	}
	return err
}

func (x *deed) purgeShard(ctx context.Context, sh *shard.Shard, database int) (err error) {
	if database >= x.o.Config.Databases {
		return errMalformed
	}
	applier := x.engine.NewApplier()
	for cursor, more := uint64(0), true; more && err == nil; {
		more = false
		err = x.unlessDone(func(c *shard.Call) error {
			var changes []effect.Effect
			intake := x.topology.Load().Intakes[x.from]
			cursor = sh.ScanSlots(database, cursor, AllSlots[0], func(key []byte) {
				if intake.Has(slot.Of(key)) {
					changes = append(changes, effect.Effect{Database: database, Args: [][]byte{[]byte("DEL"), slices.Clone(key)}})
				}
			})
			more = cursor != 0
			return applier.Repeat(c, changes)
		})
		if x.as.Full() {
			err = cmp.Or(err, x.as.commit(ctx))
		}
	}
	return err
}

// readBytesMax is how large the keys may be that are read in one deed. Beyond it the answer is empty: it would not
// fit into a frame between nodes.
const readBytesMax = 15 << 20

func (x *deed) read() (answer []byte, err error) {
	err = x.unlessDone(func(c *shard.Call) error {
		for _, key := range x.changes {
			if len(key.Args) != 1 || key.Database >= c.Databases() {
				return errMalformed
			}
			if answer = appendKey(answer, c, place{key.Database, string(key.Args[0])}); len(answer) > readBytesMax {
				answer = nil
				break
			}
		}
		return nil
	})
	return answer, err
}
