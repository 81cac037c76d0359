package datatype

import (
	"math"

	"hyperkv/engine/internal/commands/suggest"
	"hyperkv/internal/rdb"
	"hyperkv/internal/search/trierdb"
	"hyperkv/internal/topology"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A suggestion is two members, so that increments of its score add up. The text follows either tag.
const (
	tagSuggestion = 'a' // the bytes are the score in decimal
	tagPayload    = 'p' // the member exists unless the payload is empty
)

func init() {
	Register(&Type{
		ID: object.Suggestions, Kind: rdb.Module, Modules: []*rdb.ModuleType{trierdb.Module},
		Level: topology.LevelSketches, Family: &suggest.Family,
		Save: saveSuggestions, Loader: func(b *Builder) Loader { return &suggestionsLoader{b: b} }, Digest: digestOfSuggestions,
		Members: Members{
			Name: "suggestions", Get: getSuggestion, Each: eachSuggestion, Apply: applySuggestions,
			Kinds: []MemberKind{
				suggest.ScoreMember: {
					Tag: tagSuggestion, Name: "score", Rule: ledger.Latest, Counter: true, ValidName: trierdb.Fits,
					ValidBytes: func(text []byte) bool { return !math.IsNaN(parseScore(text)) },
					Canonical:  func(text []byte) []byte { return appendMergedScore(nil, float64(trierdb.Score(parseScore(text)))) },
					AppendOld:  func(dst []byte, m *object.MemberChange) []byte { return appendMergedScore(dst, m.Score) },
				},
				suggest.PayloadMember: {
					Tag: tagPayload, Name: "payload", Rule: ledger.Latest, ValidName: trierdb.Fits,
					ValidBytes: func(payload []byte) bool { return len(payload) > 0 },
				},
			},
		},
	})
}

func saveSuggestions(w Writer, v Value) bool {
	d, m := suggest.Open(v.Home), w.Module(trierdb.Module)
	defer d.Close()
	m.Unsigned(uint64(d.Len()))
	d.Each(func(s trierdb.Suggestion) {
		trierdb.Write(m, s)
		w.Step()
	})
	m.End()
	return true
}

type suggestionsLoader struct {
	BaseLoader
	b *Builder
}

// Module makes no key of an empty dictionary, which Redis may have.
func (l *suggestionsLoader) Module(m *rdb.ModuleReader) error {
	var d *suggest.Dictionary
	err := trierdb.Read(m, func(s trierdb.Suggestion) {
		if d == nil {
			d = suggest.Open(l.b.Stage(object.Raw, suggest.EmptyRoot))
		}
		d.Set(s)
	})
	if d != nil {
		d.Close()
	}
	return err
}

// digestOfSuggestions adds a digest of each suggestion, because their order depends on the version of Unicode.
func digestOfSuggestions(d *Digest, v Value) bool {
	d.ChainNumber(DigestModule)
	dictionary := suggest.Open(v.Home)
	defer dictionary.Close()
	dictionary.Each(func(s trierdb.Suggestion) {
		var one Digest
		one.Chain(s.Text)
		one.ChainNumber(math.Float32bits(s.Score))
		one.Chain(s.Payload)
		d.Add(one[:])
	})
	return true
}

func getSuggestion(k *Merger, v Value, name []byte) ledger.Value {
	d := suggest.Open(v.Home)
	defer d.Close()
	switch s, found := d.Get(name[1:]); {
	case found && name[0] == tagSuggestion:
		return ledger.Value{Exists: true, Bytes: appendMergedScore(k.Room(scoreBytesMax), float64(s.Score))}
	case len(s.Payload) > 0:
		return ledger.Value{Exists: true, Bytes: k.Keep(s.Payload)}
	}
	return ledger.Value{}
}

func eachSuggestion(_ *Merger, v Value, to *Visitor) {
	d := suggest.Open(v.Home)
	defer d.Close()
	d.Each(func(s trierdb.Suggestion) {
		to.bytes = appendMergedScore(to.bytes[:0], float64(s.Score))
		if to.Visit(tagSuggestion, object.ElementOf(s.Text), to.bytes, 0); len(s.Payload) > 0 {
			to.Visit(tagPayload, object.ElementOf(s.Text), s.Payload, 0)
		}
	})
}

var wordSugAdd, wordSugDel, wordPayload = []byte("FT.SUGADD"), []byte("FT.SUGDEL"), []byte("PAYLOAD")

// applySuggestions adds before it removes, so that the key does not go in between.
func applySuggestions(k *Merger, changes []Change) {
	for _, c := range changes {
		if c.Name[0] == tagSuggestion && c.Is.Exists {
			k.Run(wordSugAdd, c.Name[1:], c.Is.Bytes)
		}
	}
	for _, c := range changes { // in which payloads come last
		if c.Name[0] == tagPayload {
			applyPayload(k, c.Name[1:], c.Is)
		} else if !c.Is.Exists {
			k.Run(wordSugDel, c.Name[1:])
		}
	}
}

func applyPayload(k *Merger, text []byte, payload ledger.Value) {
	v, ok := k.Collection(object.Suggestions)
	if !ok {
		return
	}
	k.buffer = append(append(k.buffer[:0], tagSuggestion), text...)
	switch score := getSuggestion(k, v, k.buffer); {
	case !score.Exists:
	case payload.Exists:
		k.Run(wordSugAdd, text, score.Bytes, wordPayload, payload.Bytes)
	default: // no command removes a payload alone
		k.Run(wordSugDel, text)
		k.Run(wordSugAdd, text, score.Bytes)
	}
}
