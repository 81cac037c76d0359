package merging

import (
	"encoding/binary"
	"math"
	"strconv"

	"hyperkv/engine/hyperloglog"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// The name of a member begins with its kind, so that those of two types can stand side by side.
const (
	kindField   = 'h' // and the field; it holds the value
	kindMember  = 's' // and the member of a set
	kindScore   = 'z' // and the member of a sorted set; it holds the score, in decimal
	kindElement = 'l' // and the position in a list; it holds the element
	kindEntry   = 'e' // and the ID in a stream; it holds fields and values, each behind its length
	kindGroup   = 'g' // and the name of a group; it holds the ID up to which that is done
	kindLastID  = 'x' // alone; it holds the last ID of a stream, and is there as long as that is
)

var (
	kindTypes = [256]object.Type{
		kindField: object.Hash, kindMember: object.Set, kindScore: object.ZSet, kindElement: object.List,
		kindEntry: object.Stream, kindGroup: object.Stream, kindLastID: object.Stream,
	}
	typeKinds  = [...]byte{object.Hash: kindField, object.Set: kindMember, object.ZSet: kindScore, object.Stream: kindEntry}
	nameLastID = []byte{kindLastID}
)

// ruleOf is the rule for members of a kind.
func ruleOf(kind byte) ledger.Rule {
	switch kind {
	case kindGroup:
		return ruleOfGroups
	case kindLastID:
		return ledger.Greatest
	}
	return ledger.Latest
}

// abridges says that the data shows exactly what members of a kind hold.
func abridges(kind byte) bool { return kind != kindGroup && kind != kindLastID }

// ruleOfGroups lets a removal win, or each acknowledgement would bring a group back.
func ruleOfGroups(writes []ledger.Write) ledger.Value {
	if ledger.Any(writes, ledger.Gone) {
		return ledger.Value{}
	}
	return ledger.Greatest(writes)
}

// ruleOfStrings lets the latest win. But HyperLogLogs are united, and a removal wins over them, since they have all
// that it was to remove.
func ruleOfStrings(writes []ledger.Write) ledger.Value {
	latest := ledger.Latest(writes)
	if len(writes) == 1 || !hyperloglog.IsSketch(latest.Bytes) {
		return latest
	}
	var sketches [][]byte
	for _, w := range writes {
		if w.State != ledger.Gone {
			sketches = append(sketches, w.Value)
		}
	}
	switch united, ok := hyperloglog.Unite(sketches...); {
	case !ok:
		return latest
	case len(sketches) < len(writes):
		return ledger.Value{}
	default:
		return ledger.Value{Exists: true, Bytes: united}
	}
}

// valueOf is what the data is to show of a member.
func valueOf(kind byte, p *ledger.Place) ledger.Value {
	v := p.Show(ruleOf(kind))
	if kind == kindScore && v.Exists {
		score, _ := strconv.ParseFloat(string(v.Bytes), 64) // a sum that is too large is infinite
		v.Bytes = appendScore(nil, score)
	}
	return v
}

func appendScore(dst []byte, score float64) []byte {
	if score == 0 {
		score = 0 // and not -0, which a packed set cannot hold
	}
	return strconv.AppendFloat(dst, score, 'g', -1, 64)
}

const idBytes = 16

// appendID appends what compares as the ID does.
func appendID(dst []byte, id object.StreamID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

func idOf(p []byte) object.StreamID {
	return object.StreamID{Ms: binary.BigEndian.Uint64(p), Seq: binary.BigEndian.Uint64(p[8:])}
}

// pairsOf appends the fields and values that an entry holds; false if it holds none.
func pairsOf(dst [][]byte, entry []byte) (_ [][]byte, ok bool) {
	r, before := ledger.Reader{Bytes: entry}, len(dst)
	for r.More() {
		dst = append(dst, r.Text(), r.Text())
	}
	return dst, r.Err() == nil && len(dst) > before
}

// fits says that a member which another site has sent is one that the data can show.
func fits(name []byte, p *ledger.Place) bool {
	if len(name) == 0 || kindTypes[name[0]] == object.None {
		return false
	}
	kind, rest := name[0], name[1:]
	for _, w := range p.Writes {
		if w.State != ledger.Gone && (w.State != ledger.Holds || !holds(kind, w.Value)) {
			return false
		}
	}
	switch kind {
	case kindField, kindScore:
		return true
	case kindElement:
		return len(p.Runs) == 0 && ledger.IsPosition(rest)
	case kindEntry:
		return len(p.Runs) == 0 && len(rest) == idBytes
	case kindLastID:
		return len(p.Runs) == 0 && len(rest) == 0
	}
	return len(p.Runs) == 0
}

func holds(kind byte, value []byte) bool {
	switch kind {
	case kindScore:
		score, _ := strconv.ParseFloat(string(value), 64)
		return !math.IsNaN(score)
	case kindEntry:
		_, ok := pairsOf(nil, value)
		return ok
	case kindGroup, kindLastID:
		return len(value) == idBytes
	}
	return true
}
