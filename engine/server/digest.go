package server

import (
	"crypto/fips140"
	"encoding/hex"

	"hyperkv/engine"
	"hyperkv/engine/internal/datatype"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

// DEBUG DIGEST and DEBUG DIGEST-VALUE answer the digests of Redis 7.0, bit for bit, so
// that a test can compare datasets between servers, and before and after a restart. What
// has an order is chained, what has none is added:
//
//	dataset   for each database with keys: chain its number, then add each key's digest
//	key       chain the name, then take in the value
//	value     the datatype.Type.Digest of its type, and add "!!expire!!" if the key expires
//
// That a key expires counts, and when does not: servers that were given the same
// commands may be some milliseconds apart.

// digestRow is the row of DIGEST under DEBUG.
var digestRow = engine.Command{
	Name: "DIGEST", Arity: 2, Run: debugDigest, Scope: engine.ScopeAll, Flags: ofDebug | engine.Long,
	Summary: "Answers a digest of all keys of all databases.",
	Since:   "2.0.0", Complexity: "O(N) with the size of the dataset",
}

// digestValueRow is the row of DIGEST-VALUE. As in Redis, no keys get an empty array.
var digestValueRow = engine.Command{
	Name: "DIGEST-VALUE", Arity: -2, Run: debugDigestValue, Keys: engine.KeyRange(2, -1, 1, "RO"), Flags: ofDebug | engine.Long,
	Summary: "Answers a digest of each key's value, zeros where there is no key.",
	Since:   "5.0.0", Complexity: "O(N) with the size of the values", Syntax: "key [key ...]",
}

// keyExpires is added to the digest of a key that has a deadline.
var keyExpires = []byte("!!expire!!")

// DEBUG DIGEST
func debugDigest(c *shard.Call) error {
	var sum datatype.Digest
	comparing(func() { sum = datasetDigest(c) })
	return replyDigest(c, sum)
}

// DEBUG DIGEST-VALUE key [key ...]
func debugDigestValue(c *shard.Call) error {
	c.Reply.Array(len(c.Args) - 2)
	for _, key := range c.Args[2:] {
		var sum datatype.Digest
		if e := c.DB.Peek(key); e.Exists() {
			comparing(func() { sum = valueDigest(c, e, c.DB.OpenCollection(key, e)) })
		}
		replyDigest(c, sum)
	}
	return nil
}

// comparing runs f, which may use SHA-1 also where GODEBUG=fips140=only would end the
// process for it: these digests secure nothing, they tell datasets apart.
func comparing(f func()) { fips140.WithoutEnforcement(f) }

func replyDigest(c *shard.Call, d datatype.Digest) error {
	return c.Reply.Simple(hex.EncodeToString(d[:]))
}

func datasetDigest(c *shard.Call) (sum datatype.Digest) {
	entry := new(datatype.Digest) // one for all keys, since it escapes
	for number := range c.Databases() {
		db, any := c.DBAt(number), false
		var entries datatype.Digest
		for _, s := range c.Shards() {
			db.EachValue(s, func(e keyspace.Entry, v *shard.Collection) {
				*entry = datatype.Digest{}
				entry.Chain(e.Key())
				if takeInValue(entry, c, e, v) {
					entries.Add(entry[:])
					any = true
				}
			})
		}
		if any {
			sum.ChainNumber(uint32(number))
			sum.Merge(entries)
		}
	}
	return sum
}

func valueDigest(c *shard.Call, e keyspace.Entry, v *shard.Collection) (sum datatype.Digest) {
	if !takeInValue(&sum, c, e, v) {
		return datatype.Digest{}
	}
	return sum
}

// takeInValue takes the value of a key into a digest. It returns false if all members of the value have expired; the
// digest is then of no use.
func takeInValue(d *datatype.Digest, c *shard.Call, e keyspace.Entry, v *shard.Collection) bool {
	if !datatype.Of(e.Type()).Digest(d, datatype.ValueOf(e, v, c.Limits(), c.Now)) {
		return false
	}
	if e.Deadline() != 0 {
		d.Add(keyExpires)
	}
	return true
}
