package datatype

import (
	"hyperkv/internal/rdb"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

func init() {
	Register(&Type{
		ID: object.String, Kind: rdb.String, Level: firstLevel,
		Save: saveString, Loader: func(b *Builder) Loader { return &stringLoader{b: b} }, Digest: digestOfString,
		Members: Members{Name: "lww", Apply: applyString},
	})
}

func saveString(w Writer, v Value) bool {
	var digits [keyspace.IntTextBytes]byte
	w.Type(rdb.TypeString)
	w.Text(v.Entry.Text(digits[:]))
	return true
}

// A stringLoader stages nothing. A string is read in one piece, after which nothing can fail, or from a file right into its key.
type stringLoader struct {
	BaseLoader
	b *Builder
}

func (l *stringLoader) String(text []byte) error {
	l.b.built = true
	l.b.Call.DB.Set(l.b.Key, text, l.b.Deadline)
	return nil
}

// LongString implements rdb.LongStringTaker.
func (l *stringLoader) LongString(text *rdb.TextReader) error {
	db, key := l.b.Call.DB, l.b.Key
	room := db.Resize(key, db.SetBytes(key, nil, l.b.Deadline), text.Len)
	for text.More() {
		piece, err := text.Next()
		if err != nil {
			db.Delete(key, db.Held(key))
			return err
		}
		room = room[copy(room, piece):]
	}
	l.b.built = true
	return nil
}

func digestOfString(d *Digest, v Value) bool {
	var digits [keyspace.IntTextBytes]byte
	d.ChainNumber(digestString)
	d.Chain(v.Entry.Text(digits[:]))
	return true
}

var wordSet, wordPXAt = []byte("SET"), []byte("PXAT")

func applyString(k *Merger, changes []Change) {
	for i := range changes {
		if is := &changes[i].Is; is.Deadline == 0 {
			k.Run(wordSet, is.Bytes)
		} else {
			k.Run(wordSet, is.Bytes, wordPXAt, k.number(is.Deadline))
		}
	}
}
