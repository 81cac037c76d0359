package values

import (
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// Write writes the value of a key; v is that of a collection, nil for a string. It writes
// nothing and says so when all of a collection has expired, element by element.
// native is datatype.Writer.Native.
func Write(w *rdb.Writer, e keyspace.Entry, v *shard.Collection, limits *object.Limits, now int64, native bool) bool {
	return datatype.Of(e.Type()).Save(datatype.Writer{Writer: w, Native: native}, datatype.ValueOf(e, v, limits, now))
}

// WriteCollection is Write for the collection of a type that is at home. step, if there is
// one, is called for each element, and may pause for as long as the collection does not change.
func WriteCollection(w *rdb.Writer, home object.Home, t object.Type, limits *object.Limits, now int64, native bool, step func()) bool {
	return datatype.Of(t).Save(datatype.Writer{Writer: w, Native: native, Pause: step}, datatype.Value{Home: home, Limits: limits, Now: now})
}
