package search

import (
	"hyperkv/internal/search/lexicon"
	"hyperkv/internal/search/schema"
	"hyperkv/shard"
)

// What synonyms and dictionaries share: their limits, and how their memory counts.

// wordBytesMax bounds a word or the name of a group, and databaseWordBytesMax the memory of all words of a database. Like the other
// limits of definitions, these are for clients: a log or a primary has only lexicon.BytesMax.
const wordBytesMax, databaseWordBytesMax = 256, 64 << 20

func checkWords(by *caller, words [][]byte) error {
	for _, word := range words {
		if by.session != nil && (len(word) == 0 || len(word) > wordBytesMax) {
			return schema.Errorf("ERR a word, or the name of a group, has 1 to %d bytes", wordBytesMax)
		}
	}
	return nil
}

// grown returns the words of a definition with some more, if there is room for those.
func grown(c *shard.Call, name string, words lexicon.Set, pairs []lexicon.Pair) (lexicon.Set, error) {
	next, err := words.With(pairs)
	switch used := serverOf(c.Set()).catalog.Load().wordBytes[c.DB.Number]; {
	case err != nil:
		return words, schema.Errorf("ERR %v", err)
	case next.Len() == words.Len():
		return words, nil
	case callerOf(c).session != nil && used+int64(next.MemoryBytes()-words.MemoryBytes()) > databaseWordBytesMax:
		return words, schema.Errorf("ERR the synonyms and dictionaries of a database are limited to %d bytes together", databaseWordBytesMax)
	}
	return next, checkRoomFor(c, sharedBytesOf(name, next)-sharedBytesOf(name, words))
}

func (c *catalog) countWordBytes() map[int]int64 {
	bytes := map[int]int64{}
	for _, x := range c.indexes {
		if s := x.lineage.synonyms.Load(); s.ByGroup.Len() > 0 {
			bytes[x.database] += int64(s.ByGroup.MemoryBytes() + s.ByWord.MemoryBytes())
		}
	}
	for _, d := range c.dictionaries {
		bytes[d.Database] += int64(len(d.Name) + d.Words.MemoryBytes())
	}
	return bytes
}

// chargeWords has the first shard pay for the words of a catalog, in place of those that it has paid for.
func (x *indexer) chargeWords(c *catalog) {
	if x.shard.Index > 0 {
		return
	}
	for database, bytes := range x.wordBytes {
		x.shard.AddIndexBytes(database, -bytes)
	}
	x.wordBytes = c.wordBytes
	for database, bytes := range x.wordBytes {
		x.shard.AddIndexBytes(database, bytes)
	}
}
