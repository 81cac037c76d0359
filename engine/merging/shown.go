package merging

import (
	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// shownText is what the data shows as a string, borrowed until it changes.
func (k *key) shownText(e keyspace.Entry) ledger.Value {
	if typeOf(e) != object.String {
		return ledger.Value{}
	}
	return ledger.Value{Exists: true, Bytes: e.Text(k.room(keyspace.IntTextBytes))}
}

// shown is what the data shows of a member, kept.
func (k *key) shown(name []byte) ledger.Value {
	if isInner(name) {
		n, _ := k.findNode(name, nil)
		return k.shownOf(&n)
	}
	t := kindOf(name).Type()
	if role := kindOf(name).Role; role != datatype.NoRole || k.isJournaled(t.ID) {
		if role == datatype.Anchor && typeOf(k.entry()) == t.ID && k.isJournaled(t.ID) {
			return ledger.Value{Exists: true, Bytes: k.shape(t.ID)}
		}
	} else if v, ok := k.value(t.ID); ok {
		return t.Members.Get(&k.merger, v, name)
	}
	return ledger.Value{}
}

// eachShown visits the members of the data, which are borrowed. visit must not read or change any key.
func (k *key) eachShown(visit func(name []byte, v ledger.Value)) {
	if t := typeOf(k.entryWith(nil)); t != object.None && t != object.String {
		k.merger.Each(datatype.Of(t), visit)
	}
}

// value is the key's collection; ok is false unless the key holds that type.
func (k *key) value(t object.Type) (v datatype.Value, ok bool) {
	home := k.collection(k.database, t)
	if home == nil {
		return v, false
	}
	return datatype.Value{Home: home, Limits: k.reader.Limits(), Now: k.reader.Now}, true
}
