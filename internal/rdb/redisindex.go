package rdb

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"hyperkv/internal/search/lexicon"
)

// Redis' search module keeps its definitions in an auxiliary record before the keys. They are translated into arguments of FT.CREATE,
// whether or not HyperKV supports those. The record is a sequence of module items, and most of its texts end with a zero:
//
//	record   when it was written │ count │ index …
//	index    name │ flags │ count │ field … │ rule │ stop words, by a flag │ synonyms, by a flag │ idle time │ count │ alias …
//	field    name │ optional path, from 18 │ type │ options │ column for sorting │ what the type has
//	synonyms count │ for each word: the word │ count │ group …
//	rule     HASH or JSON │ count │ prefix … │ optional filter, and fields for language, score and payload │ score │ language │ INDEXALL, from 24
const (
	redisIndexModule = "ft_index0"

	// The versions of the record, by what each has brought.
	redisIndexOldest       = 17
	redisIndexPaths        = 18
	redisIndexVectorBytes  = 20
	redisIndexMultiVectors = 21
	redisIndexShapes       = 23
	redisIndexAll          = 24
	redisIndexVamana       = 25
	redisIndexNewest       = 27 // with a flag behind HNSW
)

// The flags of an index.
const (
	redisHasOffsets     = 0x01
	redisHasFields      = 0x02
	redisHasStopWords   = 0x08
	redisHasFrequencies = 0x10
	redisHasHighlights  = 0x40
	redisIsWide         = 0x80
	redisHasSynonyms    = 0x100
	redisIsTemporary    = 0x200
)

// The types of a field.
const (
	redisText = 1 << iota
	redisNumeric
	redisGeo
	redisTag
	redisVector
	redisShape
)

// The algorithms of a vector field. A tiered one has another inside.
const (
	redisFlat = iota
	redisHNSW
	redisTiered
	redisVamana
)

const redisSortable = 0x01

// The options of a field, in an order that FT.CREATE accepts. Redis does not store which phonetic matcher a field has.
var redisFieldOptions = []struct {
	bit   uint64
	words string
}{
	{0x02, "NOSTEM"}, {0x08, "PHONETIC dm:en"}, {0x40, "WITHSUFFIXTRIE"}, {0x100, "INDEXEMPTY"}, {0x200, "INDEXMISSING"},
	{redisSortable, "SORTABLE"}, {redisSortable | 0x20, "UNF"}, {0x04, "NOINDEX"},
}

// Names by their numbers in the record. Immutable.
var (
	redisLanguages = strings.Fields(`english arabic basque catalan chinese danish dutch finnish french german greek hindi hungarian italian
		indonesian irish lithuanian nepali norwegian portuguese romanian russian spanish swedish tamil turkish armenian serbian yiddish tagalog malay`)
	redisElements    = strings.Fields("FLOAT32 FLOAT64 BFLOAT16 FLOAT16 INT8 UINT8")
	redisMetrics     = strings.Fields("L2 IP COSINE")
	redisCoordinates = strings.Fields("FLAT SPHERICAL")
)

// A redisIndexReader reads the record. Once it has met what it does not understand, every item reads as zero.
type redisIndexReader struct {
	r       *Reader
	version int
	// args and words are those of the index at hand.
	args  []string
	words []lexicon.Pair

	isLost, hasEnded bool
	err              error // of the Reader
}

// redisIndexes shows the definitions of a record to Body.Index. What cannot be understood is passed over.
func (b *Body) redisIndexes(version int) error {
	d := &redisIndexReader{r: b.Reader, version: version}
	if version < redisIndexOldest || version > redisIndexNewest {
		b.pass(fmt.Sprintf("the definitions of search indexes, whose format has the unknown version %d", version))
		return b.skipModuleValues()
	}
	d.number()
	for left := d.number(); left > 0 && !d.isLost; left-- {
		switch x := d.index(); {
		case d.err != nil:
		case d.isLost:
			b.pass(fmt.Sprintf("%v and the %d behind it, since its definition cannot be read", x, left-1))
		default:
			var err error
			if x.Words, err = x.Words.With(d.words); err != nil {
				b.pass(fmt.Sprintf("the synonyms of %v, since %v", x, err))
			}
			d.err = b.Index(x)
		}
		d.isLost = d.isLost || d.err != nil
	}
	if d.err != nil || d.hasEnded {
		return d.err
	}
	return b.skipModuleValues()
}

func (d *redisIndexReader) item(tag ModuleTag) ModuleItem {
	if d.isLost {
		return ModuleItem{}
	}
	item, err := d.r.moduleItem()
	if err == nil && (item.Tag == tag || item.Tag == ModuleSigned && tag == ModuleUnsigned) {
		return item
	}
	d.isLost, d.hasEnded, d.err = true, item.Tag == moduleEnd, err
	return ModuleItem{}
}

func (d *redisIndexReader) number() uint64 { return d.item(ModuleUnsigned).Integer }
func (d *redisIndexReader) digits() string { return strconv.FormatUint(d.number(), 10) }
func (d *redisIndexReader) real() string {
	return strconv.FormatFloat(d.item(ModuleDouble).Real, 'g', -1, 64)
}
func (d *redisIndexReader) text() string {
	return strings.TrimSuffix(string(d.item(ModuleText).Text), "\x00")
}

// texts reads a count and so many texts.
func (d *redisIndexReader) texts() (all []string) {
	for left := d.number(); left > 0 && !d.isLost; left-- {
		all = append(all, d.text())
	}
	return all
}

// name returns an unknown number as it is, which FT.CREATE then refuses.
func (d *redisIndexReader) name(names []string) string {
	n := d.number()
	if n >= uint64(len(names)) {
		return strconv.FormatUint(n, 10)
	}
	return names[n]
}

func (d *redisIndexReader) add(args ...string) { d.args = append(d.args, args...) }

func (d *redisIndexReader) addIf(holds bool, args ...string) {
	if holds {
		d.add(args...)
	}
}

func (d *redisIndexReader) addCounted(word string, args []string) {
	d.add(word, strconv.Itoa(len(args)))
	d.add(args...)
}

func (d *redisIndexReader) index() Index {
	x := Index{Name: d.text()}
	flags := d.number()
	d.args, d.words = []string{"SCHEMA"}, nil
	for left := d.number(); left > 0 && !d.isLost; left-- {
		d.field()
	}
	fields := d.args
	d.args = nil
	if d.rule(); flags&redisHasStopWords != 0 {
		d.addCounted("STOPWORDS", d.texts())
	}
	if flags&redisHasSynonyms != 0 {
		for left := d.number(); left > 0 && !d.isLost; left-- {
			word := []byte(d.text())
			for _, group := range d.texts() {
				d.words = append(d.words, lexicon.Pair{Key: []byte(group), Value: word})
			}
		}
	}
	idleMillis := d.number()
	d.addIf(flags&redisIsTemporary != 0, "TEMPORARY", strconv.FormatUint(max(idleMillis/1000, 1), 10))
	d.addIf(flags&redisHasOffsets == 0, "NOOFFSETS")
	d.addIf(flags&(redisHasOffsets|redisHasHighlights) == redisHasOffsets, "NOHL")
	d.addIf(flags&redisHasFields == 0, "NOFIELDS")
	d.addIf(flags&redisHasFrequencies == 0, "NOFREQS")
	d.addIf(flags&redisIsWide != 0, "MAXTEXTFIELDS")
	x.Args, x.Aliases = append(d.args, fields...), d.texts()
	return x
}

func (d *redisIndexReader) rule() {
	d.add("ON", d.text())
	if prefixes := d.texts(); len(prefixes) > 0 {
		d.addCounted("PREFIX", prefixes)
	}
	for _, word := range [...]string{"FILTER", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD"} {
		if d.number() != 0 {
			d.add(word, d.text())
		}
	}
	score, language := d.real(), d.name(redisLanguages)
	d.addIf(score != "1", "SCORE", score)
	d.addIf(language != redisLanguages[0], "LANGUAGE", language)
	d.addIf(d.version >= redisIndexAll && d.number() != 0, "INDEXALL", "ENABLE")
}

func (d *redisIndexReader) field() {
	name, path := d.text(), ""
	if d.version >= redisIndexPaths && d.number() != 0 {
		path = d.text()
	}
	d.add(cmp.Or(path, name), "AS", name) // without AS, a name might read as an option of the field before it
	kind, options := d.number(), d.number()
	d.number()
	switch kind {
	case redisText:
		d.number()
		weight := d.real()
		d.add("TEXT")
		d.addIf(weight != "1", "WEIGHT", weight)
	case redisNumeric:
		d.add("NUMERIC")
	case redisGeo:
		d.add("GEO")
	case redisTag:
		const caseSensitive = 0x01
		flags, separator := d.number(), d.text()
		d.add("TAG")
		d.addIf(separator != "", "SEPARATOR", separator)
		d.addIf(flags&caseSensitive != 0, "CASESENSITIVE")
	case redisVector:
		d.vector()
	case redisShape:
		if d.add("GEOSHAPE"); d.version >= redisIndexShapes {
			d.add(d.name(redisCoordinates))
		}
	default:
		d.isLost = true
	}
	for _, option := range redisFieldOptions {
		d.addIf(options&option.bit == option.bit, strings.Fields(option.words)...)
	}
}

// vector leaves out the sizes of Redis' blocks and queues.
func (d *redisIndexReader) vector() {
	skipIf := func(holds bool) {
		if holds {
			d.number()
		}
	}
	skipIf(d.version >= redisIndexVectorBytes)
	algorithm, hasCapacity := d.number(), d.version < redisIndexVamana
	if algorithm == redisTiered {
		algorithm = d.number()
		d.number()
	}
	parameters := []string{"TYPE", d.name(redisElements), "DIM", d.digits(), "DISTANCE_METRIC", d.name(redisMetrics)}
	skipIf(d.version >= redisIndexMultiVectors)
	skipIf(hasCapacity)
	d.add("VECTOR")
	switch algorithm {
	case redisFlat:
		skipIf(hasCapacity)
		d.addCounted("FLAT", parameters)
	case redisHNSW:
		if parameters = append(parameters, "M", d.digits(), "EF_CONSTRUCTION", d.digits(), "EF_RUNTIME", d.digits()); !hasCapacity {
			parameters = append(parameters, "EPSILON", d.real())
		}
		skipIf(d.version >= redisIndexNewest)
		d.addCounted("HNSW", parameters)
	case redisVamana:
		d.number() // the compression, which does not change what is found
		parameters = append(parameters, "GRAPH_MAX_DEGREE", d.digits(), "CONSTRUCTION_WINDOW_SIZE", d.digits())
		d.number()
		d.addCounted("SVS-VAMANA", append(parameters, "SEARCH_WINDOW_SIZE", d.digits(), "EPSILON", d.real()))
	default:
		d.isLost = true
	}
}
