//go:build linux

package stress

import (
	"cmp"
	"slices"
	"strings"
	"sync"
)

// indexed makes an application of documents. Their index has the workload's name, and a numeric field "id".
func (r records) indexed(l *workload, on, schema string) application {
	create := append(command{"FT.CREATE", l.name, "ON", on, "PREFIX", "1", l.prefix, "SCHEMA"}, strings.Fields(schema)...)
	find := func(id int) command {
		return command{"FT.SEARCH", l.name, "@id:[" + itoa(id) + " " + itoa(id) + "]", "NOCONTENT"}
	}
	// createdAt has, by site, an item that stands for the index: an index is acknowledged, lost and flushed like a key.
	// synonymsAt is the same for a group of synonyms.
	var createdAt, synonymsAt sync.Map
	step := func(k *worker) error {
		if _, exists := createdAt.Load(k.server.site); !exists || k.rand.IntN(50) == 0 { // another instance starts
			if replies, writes := k.write(create); replies[0].err == nil {
				createdAt.Store(k.server.site, item{added: writes[0]})
				if replies, writes := k.write(command{"FT.SYNUPDATE", l.name, "cars", "car", "automobile"}); replies[0].err == nil {
					synonymsAt.Store(k.server.site, item{added: writes[0]})
				}
			}
		}
		return r.step(k)
	}
	check := func(c *connection) error {
		ids, found, err := r.check(l, c)
		if err != nil || c.server.isRedis {
			return err
		}
		if group, exists := synonymsAt.Load(cmp.Or(c.server.site, l.world.entrances()[0].site)); exists && !l.world.has("sites empty-volume") {
			if words := c.do("FT.SYNDUMP", l.name); words.err == nil && len(words.Elems) == 0 && l.world.fateOf(group.(item)) == present {
				l.world.report(vanished, "the synonyms of %s at %v", l.name, c.server)
			}
		}
		for some := range slices.Chunk(ids, len(ids)/200+1) {
			id := some[0]
			hits := c.do(find(id)...)
			if hits.lacksIndex() {
				index, exists := createdAt.Load(cmp.Or(c.server.site, l.world.entrances()[0].site))
				if exists && l.world.fateOf(index.(item)) == present && !l.world.has("sites empty-volume") { // indexes are local to a site
					l.world.report(vanished, "the index %s at %v", l.name, c.server)
				}
				return nil
			}
			if hits.err != nil {
				return hits.err
			}
			isHit := len(hits.Elems) == 2 && hits.Elems[1].Text() == l.key(id)
			if isHit != found[id] && (isHit || c.do("EXISTS", l.key(id)).Int == 1) { // a key may just have been evicted
				l.world.report(indexDiffers, "at %v, %s exists: %v, but its query has %v", c.server, l.key(id), found[id], hits.Value)
			}
		}
		return nil
	}
	return application{step: step, check: check, probe: find, query: find(0)}
}

func (r reply) lacksIndex() bool {
	text := strings.ToLower(r.Text())
	return r.isRefusal() && (strings.Contains(text, "no such index") || strings.Contains(text, "index not found"))
}

// awaitsIndex sends each application's query, and returns an error if one has timed out behind a build.
func (s *server) awaitsIndex() error {
	for _, l := range s.world.workloads {
		if l.query == nil {
			continue
		}
		if r := s.ask(l.query...); r.isRefusal() && strings.Contains(r.Text(), "the index is being built") {
			return r.err
		}
	}
	return nil
}
