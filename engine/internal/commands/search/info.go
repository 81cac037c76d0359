package search

import (
	"cmp"
	"maps"
	"slices"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
	"hyperkv/resp"
)

// A census is the size of an index, over some shards.
type census struct {
	inverted.Counts
	failures                   int64
	lastFailure, lastFailedKey string
	progress                   float64
	// obstacle is why the backlog does not go on, or empty.
	obstacle string
}

// takeCensus waits for the backlog, since clients make the names of new keys from the count of documents. It does not wait for a
// build, whose progress clients ask for.
func (r *run) takeCensus() (c census) {
	if r.gathering != nil {
		return r.gatherCensus()
	}
	var f *finder
	for at := range r.shards {
		p := r.enter(at)
		_ = indexerOf(r.shards[at]).advance(p, goal{0, len(p.Fields)}, r.sliceEnd, false) // a small index is built at once; the keeper meets any obstacle too
		if !p.isBuilding() {
			if err := r.awaitBacklog(p); err == errLeavesLoop {
				r.fail(err)
			} else if err != nil {
				c.obstacle = err.Error()
			}
		} else if p.isStarved {
			c.obstacle = string(errIndexMemory)
		}
		r.enter(at)
		before := c.Documents
		p.Count(&c.Counts)
		c.failures, c.lastFailure, c.lastFailedKey = c.failures+p.failures, cmp.Or(p.lastFailure, c.lastFailure), cmp.Or(p.lastFailedKey, c.lastFailedKey)
		if !r.mayHide {
			continue
		}
		if c.Documents = before; f == nil {
			f = r.newFinder(&query.Query{Root: &query.Node{Kind: query.Everything}}, inverted.Unscored, nil)
		}
		f.on(at).Each(func(d *inverted.Match) {
			if f.visible(d) != nil {
				c.Documents++
			}
		})
	}
	c.progress = r.index.progress()
	r.leave()
	return c
}

// FT.INFO index
//
// Some clients read the reply by position, so it has Redis' fields in Redis' order. Those of structures that HyperKV lacks are 0.
func info(r *run, _ []string, w *resp.Writer) {
	x, c := r.index, r.takeCensus()
	m := beginMap(w)
	m.field("index_name").BulkString(x.name)
	replyWords(m.field("index_options"), x.Options)
	replyDefinition(m.field("index_definition"), x.Index)
	m.field("attributes").Array(len(x.Fields))
	for i := range x.Fields {
		replyField(w, &x.Fields[i])
	}
	megabytes := func(name string, bytes int64) { m.field(name).Double(float64(bytes) / (1 << 20)) }
	ratio := func(name string, a, b int64) { m.field(name).Double(float64(a) / float64(max(b, 1))) }
	m.field("num_docs").Int(c.Documents)
	m.field("max_doc_id").Int(c.Documents)
	m.field("num_terms").Int(c.Terms)
	m.field("num_records").Int(c.Postings)
	megabytes("inverted_sz_mb", c.PostingBytes)
	megabytes("vector_index_sz_mb", c.VectorBytes)
	m.field("total_inverted_index_blocks").Int(0)
	megabytes("offset_vectors_sz_mb", 0)
	megabytes("doc_table_size_mb", c.Bytes-c.PostingBytes-c.VectorBytes)
	for _, name := range [...]string{"sortable_values_size_mb", "key_table_size_mb", "tag_overhead_sz_mb", "text_overhead_sz_mb"} {
		megabytes(name, 0)
	}
	megabytes("total_index_memory_sz_mb", c.Bytes)
	megabytes("geoshapes_sz_mb", 0)
	ratio("records_per_doc_avg", c.Postings, c.Documents)
	ratio("bytes_per_record_avg", c.PostingBytes, c.Postings)
	ratio("offsets_per_term_avg", c.Words, c.Postings)
	ratio("offset_bits_per_record_avg", 0, 0)
	m.field("hash_indexing_failures").Int(c.failures)
	m.field("total_indexing_time").Double(0)
	m.field("indexing").Int(int64(1 - int(c.progress)))
	m.field("percent_indexed").Double(c.progress)
	m.field("number_of_uses").Int(x.queries.Load())
	m.field("cleaning").Int(0)
	replyCounts(m.field("gc_stats"), []string{"bytes_collected", "total_ms_run", "total_cycles", "average_cycle_time_ms", "last_run_time_ms",
		"gc_numeric_trees_missed", "gc_blocks_denied"})
	cursors, own := r.server.cursors.count(x)
	replyCounts(m.field("cursor_stats"), []string{"global_idle", "global_total", "index_capacity", "index_total"}, cursors, cursors, cursorsPerIndexMax, own)
	if x.OwnStopWords != nil {
		m.field("stopwords_list").BulkStrings(x.OwnStopWords...)
	}
	replyCounts(m.field("dialect_stats"), []string{"dialect_1", "dialect_2", "dialect_3", "dialect_4"})
	errors := beginMap(m.field("Index Errors"))
	errors.field("indexing failures").Int(c.failures)
	errors.field("last indexing error").BulkString(cmp.Or(c.lastFailure, "N/A"))
	errors.field("last indexing error key").BulkString(cmp.Or(c.lastFailedKey, "N/A"))
	errors.field("background indexing status").BulkString(cmp.Or(c.obstacle, "OK"))
	errors.end()
	m.field("field statistics").Array(0)
	m.field("backlog").Int(c.Backlog)
	m.field("unlinked_vectors").Int(x.unlinkedVectors())
	m.end()
}

func replyWords(w *resp.Writer, words []string) {
	w.Array(len(words))
	for _, word := range words {
		w.Simple(word)
	}
}

// replyCounts writes 0 for the names that have no count.
func replyCounts(w *resp.Writer, names []string, counts ...int) {
	counts = append(counts, make([]int, len(names)-len(counts))...)
	w.Map(len(names))
	for i, name := range names {
		w.Simple(name)
		w.Int(int64(counts[i]))
	}
}

func replyDefinition(w *resp.Writer, x *schema.Index) {
	m := beginMap(w)
	optional := func(name, value string) {
		if value != "" {
			m.field(name).BulkString(value)
		}
	}
	if x.OnJSON {
		m.field("key_type").Simple("JSON")
	} else {
		m.field("key_type").Simple("HASH")
	}
	m.field("prefixes").BulkStrings(x.Prefixes...)
	if optional("filter", x.Filter); x.Language != text.English {
		optional("default_language", x.Language.String())
	}
	optional("language_field", x.LanguageField)
	m.field("default_score").Double(x.Score)
	optional("score_field", x.ScoreField)
	optional("payload_field", x.PayloadField)
	m.field("indexes_all").Simple("false")
	m.end()
}

// replyField has the flags of a field in an array of their own in RESP3, and behind the pairs in RESP2.
func replyField(w *resp.Writer, f *schema.Field) {
	m := beginMap(w)
	m.field("identifier").BulkString(f.Identifier)
	m.field("attribute").BulkString(f.Name)
	m.field("type").Simple(f.Type.String())
	switch f.Type {
	case schema.Text:
		m.field("WEIGHT").Double(f.Weight)
	case schema.Tag:
		m.field("SEPARATOR").Bulk(slices.DeleteFunc([]byte{f.Separator}, func(c byte) bool { return c == 0 }))
	case schema.Vector:
		replyVector(m, f)
	}
	var flags []string
	for _, flag := range []struct {
		name  string
		isSet bool
	}{
		{"CASESENSITIVE", f.CaseSensitive}, {"SORTABLE", f.Sortable}, {"UNF", f.Unnormalized}, {"NOSTEM", f.NoStem}, {"NOINDEX", f.NoIndex},
		{"WITHSUFFIXTRIE", f.SuffixTrie}, {"INDEXEMPTY", f.IndexEmpty}, {"INDEXMISSING", f.IndexMissing},
	} {
		if flag.isSet {
			flags = append(flags, flag.name)
		}
	}
	if w.Proto >= 3 {
		replyWords(m.field("flags"), flags)
		m.end()
		return
	}
	for _, flag := range flags {
		w.Simple(flag)
	}
	w.SetArray(m.header, 2*m.fields+len(flags))
}

func replyVector(m *replyMap, f *schema.Field) {
	if f.Vector.Graph {
		m.field("algorithm").Simple("HNSW")
	} else {
		m.field("algorithm").Simple("FLAT")
	}
	m.field("data_type").Simple(schema.ElementNames[f.Element])
	m.field("dim").Int(int64(f.Vector.Dim))
	m.field("distance_metric").Simple(schema.MetricNames[f.Vector.Metric])
	if f.Vector.Graph {
		m.field("M").Int(int64(f.Vector.M))
		m.field("ef_construction").Int(int64(f.Vector.EFConstruction))
		m.field("ef_runtime").Int(int64(f.EFRuntime))
	}
}

// FT.TAGVALS index field
func tagValues(r *run, args []string, w *resp.Writer) {
	tags := slices.Sorted(maps.Keys(r.tagsOf(args[0])))
	w.Set(len(tags))
	for _, tag := range tags {
		w.BulkString(tag)
	}
}

func (r *run) tagsOf(name string) map[string]bool {
	field := r.index.Field(name)
	if field < 0 {
		r.fail(schema.Errorf("No such field"))
	} else if r.index.Fields[field].Type != schema.Tag {
		r.fail(schema.Errorf("Not a tag field"))
	}
	if r.gathering != nil {
		return r.gatherTags(name)
	}
	all := &query.Node{Kind: query.Tags, Field: field, Terms: []query.Term{{Match: query.Prefix}}}
	f, tags := r.newFinder(&query.Query{Root: all}, inverted.Unscored, nil), map[string]bool{}
	for at := range r.shards {
		f.on(at).EachTerm(func(tag []byte) {
			if !tags[string(tag)] {
				r.Charge(propertyBytes + len(tag))
				tags[string(tag)] = true
			}
		})
	}
	r.leave()
	return tags
}
