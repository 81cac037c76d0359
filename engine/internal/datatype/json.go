package datatype

import (
	"bytes"
	"math"
	"sync"

	"hyperkv/engine/internal/commands/json"
	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/internal/json/jsonrdb"
	"hyperkv/internal/json/packed"
	"hyperkv/internal/rdb"
	"hyperkv/internal/topology"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// The tags of a document's members. Get, Each and Apply know only the root, whose name is TagNode alone. Package merging finds the
// other nodes by their paths.
const (
	TagNode    = 'j' // the path follows; the bytes are those of AppendNodeText
	TagReissue = '!' // nothing follows, and the member never exists. It sorts before all other tags
)

func init() {
	Register(&Type{
		ID: object.JSON, Kind: rdb.Module, Modules: []*rdb.ModuleType{jsonrdb.RedisModule, jsonrdb.PiecesModule},
		Level: topology.LevelJSON, Family: &json.Family,
		Save: saveDocument, Loader: func(b *Builder) Loader { return &documentLoader{b: b} }, Digest: digestOfDocument,
		Members: Members{
			Name: "json", Get: getRoot, Each: eachRoot, Apply: applyRoot,
			Kinds: []MemberKind{
				{Tag: TagNode, Name: "value", Rule: ledger.Latest, Counter: true, ValidBytes: isNodeText, Canonical: canonicalNode},
				{Tag: TagReissue, Name: "reissue", Rule: ledger.Latest,
					ValidName: func(name []byte) bool { return len(name) == 0 }, ValidBytes: func([]byte) bool { return false }},
			},
		},
	})
}

var documents = sync.Pool{New: func() any { return new(document.Document) }}

func withDocument(v Value, use func(d *document.Document)) {
	d := documents.Get().(*document.Document)
	d.Open(v.Home)
	use(d)
	d.Close()
	documents.Put(d)
}

func saveDocument(w Writer, v Value) bool {
	withDocument(v, func(d *document.Document) { d.Save(w.Writer, rdb.TextBytesMax, w.Step) })
	return true
}

type documentLoader struct {
	BaseLoader
	b     *Builder
	value []byte
	doc   document.Document
}

func (l *documentLoader) Module(m *rdb.ModuleReader) (err error) {
	l.value, err = jsonrdb.ReadInSteps(l.value[:0], m, func() packed.Steps { return l.doc.CreateInSteps(l.b.Stage) })
	if err == nil && len(l.value) > 0 {
		l.doc.Create(l.value, l.b.Stage)
	}
	return err
}

func (l *documentLoader) Reset() {
	if l.doc.Close(); cap(l.value) > bufferBytesKept {
		l.value = nil
	}
}

func digestOfDocument(d *Digest, v Value) bool {
	d.ChainNumber(DigestModule)
	withDocument(v, func(doc *document.Document) { chainNode(d, doc, doc.Root()) })
	return true
}

// chainNode takes a value into a digest. Neither the order of members nor the stored form counts.
func chainNode(d *Digest, doc *document.Document, v packed.Value) {
	var room [32]byte
	head := append(room[:0], byte(v.Kind()))
	if v.IsNumber() {
		head = v.AppendNumberText(head)
	} else if v.Bool() {
		head = append(head, 1)
	}
	if d.Chain(head); v.Kind() == packed.String {
		d.Chain(v.Text())
	}
	if !v.IsContainer() {
		return
	}
	var items Digest
	for children := doc.Children(v, 0); children.More(); {
		if name, child := children.Next(); v.Kind() == packed.Array {
			chainNode(&items, doc, child)
		} else {
			var member Digest
			member.Chain(name)
			chainNode(&member, doc, child)
			items.Merge(member)
		}
	}
	d.Chain(items[:])
}

// AppendNodeText appends a value as sites exchange it: a scalar as JSON text, and of a container only its first character.
func AppendNodeText(dst []byte, v packed.Value) []byte {
	if v.IsContainer() {
		return append(dst, "[{"[v.Kind()-packed.Array])
	}
	p := document.Printer{Text: dst}
	p.Value(nil, v)
	return p.Text
}

func isNumberText(text []byte) bool {
	return len(text) > 0 && (text[0] == '-' || text[0] >= '0' && text[0] <= '9')
}

// isNodeText reports whether a text is one of AppendNodeText, or a sum, which may be beyond the range of floats.
func isNodeText(text []byte) bool {
	if string(text) == "{" || string(text) == "[" {
		return true
	}
	if value, err := packed.Parse(nil, text, packed.Exact); err == nil {
		return !packed.Of(value).IsContainer()
	}
	digits := bytes.TrimPrefix(text, []byte{'-'})
	return isNumberText(text) && len(bytes.Trim(digits, "0123456789.")) == 0
}

// canonicalNode rounds a sum to a number that a document can hold.
func canonicalNode(text []byte) []byte {
	if !isNumberText(text) {
		return text
	}
	value, err := packed.Parse(nil, text, packed.Exact)
	if err != nil && text[0] == '-' {
		value = packed.AppendFloat(nil, -math.MaxFloat64)
	} else if err != nil {
		value = packed.AppendFloat(nil, math.MaxFloat64)
	}
	return packed.Of(value).AppendNumberText(nil)
}

func appendRootText(dst []byte, v Value) []byte {
	withDocument(v, func(d *document.Document) { dst = AppendNodeText(dst, d.Root()) })
	return dst
}

func getRoot(k *Merger, v Value, name []byte) ledger.Value {
	if name[0] != TagNode {
		return ledger.Value{}
	}
	k.buffer = appendRootText(k.buffer[:0], v)
	return ledger.Value{Exists: true, Bytes: k.Keep(k.buffer)}
}

func eachRoot(_ *Merger, v Value, to *Visitor) {
	to.bytes = appendRootText(to.bytes[:0], v)
	to.Visit(TagNode, object.ElementOf(nil), to.bytes, 0)
}

var wordJSONSet, wordJSONDel, wordJSONRoot = []byte("JSON.SET"), []byte("JSON.DEL"), []byte("$")

// applyRoot is given the whole text of a new document.
func applyRoot(k *Merger, changes []Change) {
	for _, c := range changes {
		if c.Is.Exists {
			k.Run(wordJSONSet, wordJSONRoot, c.Is.Bytes)
		} else {
			k.Run(wordJSONDel)
		}
	}
}
