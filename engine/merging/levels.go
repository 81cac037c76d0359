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
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A site below documentLevel, an older site, ends a link at the first node of a document, which would stop all other keys too.
//
//  1. Each link says which feature level its other end has named. The Book stores that, so that a restart or a failover need not
//     hear it again. Until then a third site may say what the level is.
//  2. Clients cannot write documents until every peer has named documentLevel. Documents may exist all the same: a server may have
//     had them before it became a site, and an older site may join later.
//  3. An older site is sent all but the nodes of documents, and digests without documents. Its vectors then claim documents that
//     it lacks, and it passes these vectors on to third sites. So a link with an older site marks its partitions as withheld.
//  4. When no peer is older any more, each document of a withheld partition is reissued: it gets a tombstone named nameReissue.
//     Whoever has not seen that is sent all of the document, and takes it if it has none. Until then step 2 goes on, so that no edit
//     arrives before its document.

const documentLevel = topology.FifthLevel

var nameReissue = []byte{datatype.TagReissue}

// levels are what a Book knows of other sites' feature levels.
type levels struct {
	// named has the level that each site has named last, 0 if it has named none.
	named    [math.MaxUint8 + 1]uint8
	withheld PartitionSet
	peers    []int
	// peerRefusal is why the peers keep clients from writing documents, nil if they do not.
	peerRefusal error
	reissue     *dataWalk // nil unless step 4 is under way
}

// Levels are stored in the partitionsTable, under keys that move with their partitions:
//
//	1 if the partition is withheld, or 0 │ (site │ level) …
//
// Such a key exists for each withheld partition, for the first of a Book, and for each levelsEvery-th. So a Book finds one also after
// the partitions were divided anew. Older releases keep the keys without reading them.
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
		l.withheld.Add(p.number)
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
		if stored[0] = 0; b.levels.withheld.Has(p.number) {
			stored[0] = 1
		}
		switch e := b.reader.DBAt(partitionsTable).Held(k.name); {
		case stored[0] == 0 && i > 0 && p.number%levelsEvery != 0:
			k.drop(partitionsTable - shard.LedgerFirst)
		case !bytes.Equal(k.shownText(e).Bytes, stored):
			k.put(partitionsTable, append(k.buffer[:0], stored...))
		}
	}
}

// noteLevel is step 1, and the mark of step 3.
func (b *Book) noteLevel(site, level int, partitions PartitionSet) {
	l := &b.levels
	changed := l.named[site] != uint8(level)
	if l.named[site] = uint8(level); level < documentLevel {
		for number := range partitions.Without(l.withheld).All {
			l.withheld.Add(number)
			changed = true
		}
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

func (b *Book) reviewLevels() {
	if b.levels.peerRefusal = b.findPeerRefusal(); b.levels.peerRefusal != nil {
		b.levels.reissue = nil
	}
}

func (b *Book) findPeerRefusal() error {
	if len(b.mine) == 0 { // it has no links, and no documents are written here
		return nil
	}
	for _, o := range b.outlets {
		if o.isOlder {
			return errOlderSite(int(o.site))
		}
	}
	for _, site := range b.levels.peers {
		switch level := b.levels.named[site]; {
		case level == 0:
			return resp.Error(fmt.Sprintf("ERR JSON writes wait until site %d has connected and named its feature level", site))
		case level < documentLevel:
			return errOlderSite(site)
		}
	}
	return nil
}

func errOlderSite(site int) error {
	return resp.Error(fmt.Sprintf("ERR JSON writes need feature level %d at every site: upgrade site %d, or release the hold on its level", documentLevel, site))
}

const errReissuing resp.Error = "ERR JSON writes wait until the documents have been queued for an upgraded site"

// DocumentRefusal is step 2: it returns the reply to a client that is about to write a document, nil if the client may.
func (b *Book) DocumentRefusal() error {
	if b.levels.peerRefusal == nil && !b.levels.withheld.IsEmpty() {
		return errReissuing
	}
	return b.levels.peerRefusal
}

// Reissue takes a step of step 4 if that is due, and says whether there is more.
func (b *Book) Reissue() (more bool) {
	l := &b.levels
	if l.peerRefusal != nil || l.withheld.IsEmpty() {
		return false
	}
	if l.reissue == nil {
		l.reissue = new(dataWalk)
	}
	if l.reissue.step(b, func(p *partition, database int, name []byte) {
		if k := b.open(database, name, p); l.withheld.Has(p.number) && typeOf(k.shallowEntry()) == object.JSON {
			k.place.Reset()
			k.place.Set(ledger.Write{Dot: k.ownDot(nameReissue), State: ledger.Gone})
			k.storeMember(nameReissue, &k.place)
			k.unmark()
		}
	}) {
		return true
	}
	l.withheld, l.reissue = PartitionSet{}, nil
	b.storeLevels()
	return false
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
	return k.place.Within(x.Theirs) && x.Theirs.Covers(k.loadHead().Clears)
}

// showsValue reports whether the message has a string or a member that exists.
func (m *keyMessage) showsValue() bool {
	return m.head.Text.Show(ledger.Latest).Exists ||
		slices.ContainsFunc(m.members, func(m member) bool { return m.place.Show(ledger.Latest).Exists })
}
