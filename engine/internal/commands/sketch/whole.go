package sketch

import (
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

var wordRestore, wordNoDeadline, wordReplace, wordDel = []byte("RESTORE"), []byte("0"), []byte("REPLACE"), []byte("DEL")

// mergesWhole makes the members of a type of which the later value wins between sites. The only member has no name beyond its tag,
// and its bytes are a payload of RESTORE.
func mergesWhole(name string, tag byte) func(*declaration) datatype.Members {
	return func(d *declaration) datatype.Members {
		return datatype.Members{
			Name: name,
			Kinds: []datatype.MemberKind{{
				Tag: tag, Name: "value", Rule: ledger.Latest, Large: true,
				ValidName: func(name []byte) bool { return len(name) == 0 }, ValidBytes: d.isPayload,
			}},
			Get: func(_ *datatype.Merger, v datatype.Value, _ []byte) ledger.Value {
				return ledger.Value{Exists: true, Bytes: d.payload(v)}
			},
			Each: func(_ *datatype.Merger, v datatype.Value, to *datatype.Visitor) {
				to.Visit(tag, object.ElementOf(nil), d.payload(v), 0)
			},
			Apply: func(k *datatype.Merger, changes []datatype.Change) {
				for _, c := range changes {
					if c.Is.Exists {
						restore(k, c.Is.Bytes)
					} else {
						k.Run(wordDel)
					}
				}
			},
		}
	}
}

// restore gives the key of a merge the value of a payload.
func restore(k *datatype.Merger, payload []byte) {
	k.Run(wordRestore, wordNoDeadline, payload, wordReplace)
}

func (d *declaration) appendPayload(dst []byte, v datatype.Value) []byte {
	return append(dst, d.payload(v)...)
}

// payload has all of a value's state. It is the same for a value that was restored from it.
func (d *declaration) payload(v datatype.Value) []byte {
	w := rdb.NewPlainWriter(rdb.Version)
	d.writeThrough(&value{canonical: true}, datatype.Writer{Writer: w, Native: true}, v)
	return w.Payload()
}

func (d *declaration) isPayload(bytes []byte) bool {
	p, err := rdb.OpenPayload(bytes)
	return err == nil && p.Module() == d.module && rdb.NewChecker().Check(p) == nil
}
