package sketch

import (
	"crypto/sha1"
	"fmt"

	"hyperkv/engine"
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/internal/topology"
	"hyperkv/shard/object"
)

// A declaration is all that the server knows of one of the five types. Immutable.
type declaration struct {
	id object.Type
	// module lacks Check, Content and Module, which declare adds. Its Name is also the answer of TYPE.
	module *rdb.ModuleType
	// trees is 2 if the type has a tree beside its body.
	trees       int
	headerBytes int
	headerGrows bool
	family      *engine.Family
	// save writes the items of a module value.
	save func(w datatype.Writer, m rdb.ModuleWriter, v *value)
	// load reads and checks those items. It passes the body to the loader, and returns the header.
	load    func(m *rdb.ModuleReader, l *loader) (header fields, err error)
	members func(d *declaration) datatype.Members
	// journal is nil unless the type merges by one.
	journal func(d *declaration) *datatype.Journal
}

// moduleName is what MODULE LIST calls the five types together.
const moduleName = "bf"

func init() {
	for _, d := range []*declaration{&bloomType, &cuckooType, &countMinType, &topKType, &tDigestType} {
		d.declare()
	}
}

func (d *declaration) declare() {
	trees := max(d.trees, 1)
	object.Declare(d.id, object.Layout{
		Name: d.module.Name, TreeEncoding: object.Raw, Trees: trees, SnapshotTrees: trees, HeaderBytes: d.headerBytes, HeaderGrows: d.headerGrows,
		Len: func(h object.Home, _ *object.Limits, _ int64) int {
			words := object.LoadTree(h.Nodes(), h.Root())
			return words.Len()
		},
	})
	d.module.Content = func(m *rdb.ModuleReader, visit func([]byte)) error {
		header, err := d.load(m, &loader{of: d, visit: visit})
		visit(header)
		return err
	}
	d.module.Check = func(m *rdb.ModuleReader) error { return d.module.Content(m, func([]byte) {}) }
	d.module.Module, d.family.Module, d.module.Bounded = moduleName, moduleName, true
	members := d.members(d)
	if d.journal != nil {
		members = members.WithJournal(d.journal(d))
	}
	datatype.Register(&datatype.Type{
		ID: d.id, Kind: rdb.Module, Modules: []*rdb.ModuleType{d.module}, Level: topology.LevelSketches, Family: d.family,
		Save: d.write, Digest: d.digest, Members: members,
		Loader: func(b *datatype.Builder) datatype.Loader { return &loader{of: d, builder: b} },
	})
}

func (d *declaration) write(w datatype.Writer, stored datatype.Value) bool {
	d.writeThrough(new(value), w, stored)
	return true
}

// writeThrough writes a value by a view that is not open yet.
func (d *declaration) writeThrough(v *value, w datatype.Writer, stored datatype.Value) {
	v.open(stored.Home, d.id)
	m := w.Module(d.module)
	d.save(w, m, v)
	m.End()
}

// saveArray writes a range of the body as one text.
func (v *value) saveArray(w datatype.Writer, m rdb.ModuleWriter, offset, length int) {
	m.BeginText(length)
	for piece := range v.body.Pieces(offset, length) {
		m.Piece(piece)
		w.Step()
	}
}

// digest takes in the value as DUMP writes it, which is the same wherever the value has been.
func (d *declaration) digest(sum *datatype.Digest, v datatype.Value) bool {
	hash := sha1.New()
	w := rdb.NewWriter(hash, rdb.Version)
	d.write(datatype.Writer{Writer: w}, v)
	_ = w.Flush() // a hash takes everything
	sum.ChainNumber(datatype.DigestModule)
	sum.Chain(hash.Sum(nil))
	return true
}

// A loader builds the values of one type from module values. Without a builder it shows their parts to visit instead.
type loader struct {
	datatype.BaseLoader
	of      *declaration
	builder *datatype.Builder
	visit   func(part []byte)
	staged  value
	// bodyBytes is the length of the body so far.
	bodyBytes int
}

// Module implements datatype.Loader.
func (l *loader) Module(m *rdb.ModuleReader) error {
	l.staged.open(l.builder.Stage(object.Raw, rootOf(l.of.id, nil)), l.of.id)
	header, err := l.of.load(m, l)
	if err == nil {
		l.staged.resizeHeader(len(header))
		copy(l.staged.header, header)
	}
	return err
}

// Reset implements datatype.Loader.
func (l *loader) Reset() { l.staged, l.bodyBytes = value{}, 0 }

// reserve precedes the calls of append that add so many bytes.
func (l *loader) reserve(m *rdb.ModuleReader, bytes int) error {
	if l.bodyBytes+bytes > bodyBytesMax {
		return m.Oversize()
	}
	if b := l.builder; b != nil && b.Call.Client != nil && b.Call.Client.Session != nil { // RESTORE, whose payload may be compressed
		return reserve(b.Call, l.of.id, l.bodyBytes+bytes, bytes)
	}
	return nil
}

// append adds a piece to the body.
func (l *loader) append(piece []byte) {
	offset := l.bodyBytes
	if l.bodyBytes += len(piece); l.builder == nil {
		l.visit(piece)
		return
	}
	l.staged.resizeBody(l.bodyBytes)
	l.staged.body.Write(offset, piece)
}

// appendArray adds the open text, of so many bytes, to the body.
func (l *loader) appendArray(m *rdb.ModuleReader, bytes int) error {
	if err := l.reserve(m, bytes); err != nil {
		return err
	}
	for piece := range m.Pieces {
		l.append(piece)
	}
	return m.Err()
}

// damaged is the error of a module value that was read, or has failed to be read, and is no value of its type.
func damaged(m *rdb.ModuleReader, what string) error {
	if err := m.Err(); err != nil {
		return err
	}
	return fmt.Errorf("%w: a value of %s with impossible %s", rdb.ErrCorrupt, m.Type.Name, what)
}
