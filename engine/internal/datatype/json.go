package datatype

import (
	"sync"

	"hyperkv/engine/internal/json"
	"hyperkv/engine/internal/json/document"
	"hyperkv/internal/json/jsonrdb"
	"hyperkv/internal/json/packed"
	"hyperkv/internal/rdb"
	"hyperkv/internal/topology"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// tagDocument is the whole name of a document's only member, whose bytes are the document's text. Sites refuse JSON writes,
// so the member serves documents that a server had before it became a site.
const tagDocument = 'j'

func init() {
	Register(&Type{
		ID: object.JSON, Kind: rdb.Module, Modules: []*rdb.ModuleType{jsonrdb.RedisModule, jsonrdb.PiecesModule},
		Level: topology.FifthLevel, Family: &json.Family,
		Save: saveDocument, Loader: func(b *Builder) Loader { return &documentLoader{b: b} }, Digest: digestOfDocument,
		Members: Members{
			Name: "json", Get: getDocument, Each: eachDocument, Apply: applyDocument,
			Kinds: []MemberKind{{Tag: tagDocument, Name: "document", Rule: ledger.Latest,
				ValidName: func(name []byte) bool { return len(name) == 0 }, ValidBytes: isJSON}},
			Refusal: "ERR JSON documents cannot be written at a site: active-active replication does not merge them",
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
	withDocument(v, func(d *document.Document) { d.Save(w.Writer, rdb.TextBytesMax) })
	return true
}

type documentLoader struct {
	BaseLoader
	b     *Builder
	value []byte
	doc   document.Document
}

func (l *documentLoader) Module(m *rdb.ModuleReader) (err error) {
	if l.value, err = jsonrdb.Read(l.value[:0], m); err == nil {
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

func isJSON(text []byte) bool {
	_, err := packed.Parse(nil, text, packed.Exact)
	return err == nil
}

func appendDocumentText(dst []byte, v Value) []byte {
	p := document.Printer{Text: dst}
	withDocument(v, func(d *document.Document) { p.Value(d, d.Root()) })
	return p.Text
}

func getDocument(k *Merger, v Value, _ []byte) ledger.Value {
	k.buffer = appendDocumentText(k.buffer[:0], v)
	return ledger.Value{Exists: true, Bytes: k.Keep(k.buffer)}
}

func eachDocument(_ *Merger, v Value, to *Visitor) {
	to.bytes = appendDocumentText(to.bytes[:0], v)
	to.Visit(tagDocument, object.ElementOf(nil), to.bytes, 0)
}

var wordJSONSet, wordJSONDel, wordJSONRoot = []byte("JSON.SET"), []byte("JSON.DEL"), []byte("$")

func applyDocument(k *Merger, changes []Change) {
	for _, c := range changes {
		if c.Is.Exists {
			k.Run(wordJSONSet, wordJSONRoot, c.Is.Bytes)
		} else {
			k.Run(wordJSONDel)
		}
	}
}
