package merging

import (
	"hyperkv/engine/internal/commands/hyperloglog"
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/invariant"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// kindOf is the kind of a member, by the tag that its name begins with. The name is from this site, or has passed fits.
func kindOf(name []byte) *datatype.MemberKind {
	kind := datatype.KindOf(name[0])
	invariant.Assert(kind != nil, "a member of an unknown kind")
	return kind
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
func valueOf(name []byte, p *ledger.Place) ledger.Value {
	kind := kindOf(name)
	v := p.Show(kind.Rule)
	if kind.Canonical != nil && v.Exists {
		v.Bytes = kind.Canonical(v.Bytes)
	}
	return v
}

// fits says that a member which another site has sent is one that the data can show.
func fits(name []byte, p *ledger.Place) bool {
	if len(name) == 0 || datatype.KindOf(name[0]) == nil {
		return false
	}
	kind := kindOf(name)
	for _, w := range p.Writes {
		if w.State == ledger.Retimed && kind.Type().ID == object.Hash && w.Deadline != 1 {
			continue
		}
		if w.State != ledger.Gone && (w.State != ledger.Holds || kind.ValidBytes != nil && !kind.ValidBytes(w.Value)) {
			return false
		}
	}
	return (kind.Counter || len(p.Runs) == 0) && (kind.ValidName == nil || kind.ValidName(name[1:])) && (kind.Role < datatype.Base || entryFits(name, p))
}
