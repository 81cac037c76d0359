package merging

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A site below the Level of a type, an older site, ends a link at the first member of that type, which would stop all other keys
// too. So each level from documentLevel on has a gate, for the types that came with the level.
//
//  1. Each link says which feature level its other end has named. The Book stores that, so that a restart or a failover need not
//     hear it again. Until then a third site may say what the level is.
//  2. Clients cannot write a type until every peer has named its level. Values may exist all the same: a server may have
//     had them before it became a site, and an older site may join later.
//  3. An older site is sent all but the members of the type, and digests without the type. Its vectors then claim values that
//     it lacks, and it passes these vectors on to third sites. So a link with an older site marks its partitions as withheld.
//  4. When no peer is older any more, each value of a withheld partition is reissued. A document gets a tombstone named nameReissue.
//     Whoever has not seen that is sent all of the document, and takes it if it has none. Any other value is written again. Until then
//     step 2 goes on, so that no edit arrives before its value.
//
// Package linking makes no link with a site below topology.LevelFloor. So a gate up to the floor waits for no peer's first link. It
// closes only for a level that was stored or relayed, and for partitions that an earlier release has withheld.

const (
	documentLevel = topology.LevelJSON
	// lastGatedLevel is the highest level that has brought types.
	lastGatedLevel = topology.LevelSketches
	gateCount      = lastGatedLevel - documentLevel + 1
	// Sites below dotsLevel settle live values, and read only widened vectors.
	dotsLevel = topology.LevelDots
)

var nameReissue = []byte{datatype.TagReissue}

// levelOf is the level that a site needs for a type. A site with this version's level is refused nothing.
func levelOf(t object.Type) int {
	if t == object.None {
		return topology.LevelFirst
	}
	return min(datatype.Of(t).Level, lastGatedLevel)
}

// cannotRead reports whether a member is of a type that is above the recipient's level. The head has no name.
func (to *recipient) cannotRead(member []byte) bool {
	return to.level < dotsLevel && len(member) > 0 && (kindOf(member).Type().Level > to.level || kindOf(member).Role != datatype.NoRole)
}

// levels are what a Book knows of other sites' feature levels.
type levels struct {
	// named has the level that each site has named last, 0 if it has named none.
	named [math.MaxUint8 + 1]uint8
	// isHeard says that a level was named to this Book, and not only loaded.
	isHeard [math.MaxUint8 + 1]bool
	peers   []int
	// seemsOlder says that this site is a cluster which cannot rise to dotsLevel, so the others take it for an older site.
	seemsOlder bool
	// Invariant: a partition that a gate withholds is withheld by the higher gates too.
	gates [gateCount]gate
	// sketched are the partitions whose digests have types of lastGatedLevel. A site below dotsLevel sums some of those otherwise.
	sketched PartitionSet
}

// A gate is the state of one level.
type gate struct {
	withheld PartitionSet
	// peerRefusal is why the peers keep clients from writing the level's types, nil if they do not.
	peerRefusal error
	reissue     *dataWalk // nil unless step 4 is under way
}

// each yields the gates with their levels, from the lowest.
func (l *levels) each(yield func(level int, g *gate) bool) {
	for i := range l.gates {
		if !yield(documentLevel+i, &l.gates[i]) {
			return
		}
	}
}

// withholds reports whether sites may lack values of a partition whose types are within a level, or sum them otherwise.
func (l *levels) withholds(partition, level int) bool {
	if level == lastGatedLevel && l.sketched.Has(partition) {
		return true
	}
	return level >= documentLevel && l.gates[min(level, lastGatedLevel)-documentLevel].withheld.Has(partition)
}

// withhold notes that a partition was exchanged with a site of a level.
func (l *levels) withhold(partition, siteLevel int) (changed bool) {
	for level, g := range l.each {
		if siteLevel < level && !g.withheld.Has(partition) {
			g.withheld.Add(partition)
			changed = true
		}
	}
	return changed
}

// withheldAbove is the level below the lowest gate that withholds a partition, 0 if none does.
func (l *levels) withheldAbove(partition int) byte {
	for level, g := range l.each {
		if g.withheld.Has(partition) {
			return byte(level - 1)
		}
	}
	return 0
}

// Levels are stored in the partitionsTable, under keys that move with their partitions:
//
//	withheldAbove │ (site │ level) …
//
// Such a key exists for each withheld partition, for the first of a Book, and for each levelsEvery-th. So a Book finds one also after
// the partitions were divided anew. Releases below documentLevel keep the keys without reading them. Those at documentLevel write 1
// for a withheld partition, and read any other number but 0 as 1.
const levelsEvery = 32

func (b *Book) openLevels(p *partition) *key {
	return b.open(0, slices.Concat([]byte("{"), partitionKeys()[p.number], []byte("}levels")), p)
}

// loadLevels takes in what a partition has stored. Where partitions differ, the lower level counts.
func (b *Book) loadLevels(p *partition) {
	k, l := b.openLevels(p), &b.levels
	stored := k.shownText(b.reader.DBAt(partitionsTable).Held(k.name)).Bytes
	if len(stored)%2 == 0 {
		return
	}
	if stored[0] != 0 {
		l.withhold(p.number, int(stored[0]))
	}
	for pair := range slices.Chunk(stored[1:], 2) {
		l.named[pair[0]] = min(cmp.Or(l.named[pair[0]], pair[1]), pair[1])
	}
}

func (b *Book) storeLevels() {
	stored := []byte{0}
	for site, level := range b.levels.named {
		if level != 0 {
			stored = append(stored, byte(site), level)
		}
	}
	for i, p := range b.mine {
		k := b.openLevels(p)
		stored[0] = b.levels.withheldAbove(p.number)
		switch e := b.reader.DBAt(partitionsTable).Held(k.name); {
		case stored[0] == 0 && i > 0 && p.number%levelsEvery != 0:
			k.drop(packsTable)
		case !bytes.Equal(k.shownText(e).Bytes, stored):
			k.put(partitionsTable, append(k.buffer[:0], stored...))
		}
	}
}

// noteLevel is step 1, and the mark of step 3.
func (b *Book) noteLevel(site, level int, partitions PartitionSet) {
	l := &b.levels
	changed := l.named[site] != uint8(level)
	l.named[site], l.isHeard[site] = uint8(level), true
	for number := range partitions.All {
		changed = l.withhold(number, level) || changed
	}
	if changed {
		b.storeLevels()
	}
	b.reviewLevels()
}

// LevelOf returns the feature level of a site, or 0. Until the site has named one, the Book takes the level that a third site has relayed.
func (b *Book) LevelOf(site, relayed int) int {
	if b.levels.named[site] == 0 && relayed >= documentLevel {
		b.noteLevel(site, relayed, PartitionSet{})
	}
	return int(b.levels.named[site])
}

// SetPeers says which sites have to name their levels: those of site_peers. The Book keeps the slice.
func (b *Book) SetPeers(sites []int) {
	if !slices.Equal(sites, b.levels.peers) {
		b.levels.peers = sites
		b.reviewLevels()
	}
}

// SetOwnLevel says which level this site names to the others.
func (b *Book) SetOwnLevel(level int) { b.levels.seemsOlder = level < dotsLevel }

func (b *Book) reviewLevels() {
	for level, g := range b.levels.each {
		if g.peerRefusal = b.findPeerRefusal(level); g.peerRefusal != nil {
			g.reissue = nil
		}
	}
}

func (b *Book) findPeerRefusal(level int) error {
	if len(b.mine) == 0 { // it has no links, and no values are written here
		return nil
	}
	for _, o := range b.outlets {
		if o.level < level {
			return errOlderSite(level, int(o.site))
		}
	}
	for _, site := range b.levels.peers {
		switch named := int(b.levels.named[site]); {
		case named == 0 && level <= topology.LevelFloor: // a site with less gets no link
		case named == 0:
			return resp.Error(fmt.Sprintf("ERR %s wait until site %d has connected and named its feature level", writesOf(level), site))
		case named < level:
			return errOlderSite(level, site)
		}
	}
	return nil
}

// writesOf is what refusals call the writes of a level's types.
func writesOf(level int) string {
	if level == documentLevel {
		return "JSON writes"
	}
	return "writes of this data type"
}

func errOlderSite(level, site int) error {
	return resp.Error(fmt.Sprintf("ERR %s need feature level %d at every site: upgrade site %d, or release the hold on its level", writesOf(level), level, site))
}

const (
	errReissuing       resp.Error = "ERR JSON writes wait until the documents have been queued for an upgraded site"
	errReissuingValues resp.Error = "ERR writes of this data type wait until its keys have been queued for an upgraded site"
)

// LevelRefusal is step 2: it returns the reply to a client that is about to write a value of a type with the level, nil if the client may.
func (b *Book) LevelRefusal(level int) error {
	if level < documentLevel {
		return nil
	}
	switch g := &b.levels.gates[min(level, lastGatedLevel)-documentLevel]; {
	case g.peerRefusal != nil || g.withheld.IsEmpty():
		return g.peerRefusal
	case level == documentLevel:
		return errReissuing
	}
	return errReissuingValues
}

// Reissue takes a step of step 4 if that is due, and says whether there is more.
func (b *Book) Reissue() (more bool) {
	for level, g := range b.levels.each {
		if g.peerRefusal != nil || g.withheld.IsEmpty() {
			continue
		}
		if g.reissue == nil {
			g.reissue = new(dataWalk)
		}
		failed := false
		more := g.reissue.step(b, func(p *partition, database int, name []byte) {
			if k := b.open(database, name, p); g.withheld.Has(p.number) && levelOf(typeOf(k.shallowEntry())) == level {
				failed = failed || k.reissue() != nil
			}
		})
		if failed { // the next tick begins again
			g.reissue = nil
			return false
		} else if more {
			return true
		}
		g.withheld, g.reissue = PartitionSet{}, nil
		b.storeLevels()
	}
	return false
}

func (k *key) reissue() (err error) {
	if typeOf(k.shallowEntry()) == object.JSON {
		k.place.Reset()
		k.place.Set(ledger.Write{Dot: k.ownDot(nameReissue), State: ledger.Gone})
		k.storeMember(nameReissue, &k.place)
	} else {
		err = k.unlessCorrupt((*key).rewrite)
	}
	k.unmark()
	return err
}

// missesReissued reports whether a message reissues a document that this site has neither got nor removed.
func (k *key) missesReissued(in *keyMessage, x *meeting) bool {
	if len(in.members) == 0 || in.members[0].name[0] != datatype.TagReissue || in.members[0].place.Within(x.Mine) || !in.all {
		return false
	}
	if root := in.root(); root == nil || !root.place.Show(ledger.Latest).Exists || typeOf(k.entry()) == object.JSON {
		return false
	}
	k.loadMember(nameRoot, &k.place)
	return k.place.Within(x.Theirs) && x.Theirs.HasAll(k.loadHead().Clears)
}

// showsValue reports whether the message has a string or a member that exists.
func (m *keyMessage) showsValue() bool {
	return m.head.Text.Show(ledger.Latest).Exists ||
		slices.ContainsFunc(m.members, func(m member) bool { return m.place.Show(ledger.Latest).Exists })
}
