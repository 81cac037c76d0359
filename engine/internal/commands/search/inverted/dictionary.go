package inverted

import (
	"math/bits"
	"unsafe"

	"hyperkv/internal/prefetch"
	"hyperkv/shard/ds"
)

// A dictionary finds terms by their texts. It is a hash table whose chains go through the terms. It grows and shrinks by one bucket
// at a time (linear hashing), so no step takes long. A chain has its older terms first, which tend to be the frequent ones.
type dictionary struct {
	heads          array[ds.Ref]
	buckets, terms uint32
}

// head returns the start of the chain for a hash. There is a bucket.
func (d *dictionary) head(hash uint64) *ds.Ref { return d.heads.at(bucketOf(uint32(hash), d.buckets)) }

func bucketOf(hash, buckets uint32) uint32 {
	mask := uint32(1)<<bits.Len32(buckets-1) - 1
	bucket := hash & mask
	if bucket >= buckets {
		bucket &= mask >> 1
	}
	return bucket
}

// parentOf returns the bucket from which a bucket above 0 is split.
func parentOf(bucket uint32) uint32 { return bucket - 1<<(bits.Len32(bucket)-1) }

func (t term) next() *ds.Ref { return (*ds.Ref)(unsafe.Pointer(&t[nextTermAt])) }

func (p *Part) termAt(ref ds.Ref) term {
	if ref == 0 {
		return nil
	}
	return p.object(ref)
}

// firstInBucket and nextInBucket go through some terms, among them all with a hash. They return nil at the end.
func (p *Part) firstInBucket(hash uint64) term {
	if p.dictionary.buckets == 0 {
		return nil
	}
	return p.termAt(*p.dictionary.head(hash))
}

func (p *Part) nextInBucket(t term) term { return p.termAt(*t.next()) }

// prefetchBuckets asks the processor for the first term of some buckets, so that the cache misses overlap.
func (p *Part) prefetchBuckets(hashes []uint64) {
	if p.dictionary.buckets == 0 {
		return
	}
	for _, hash := range hashes {
		prefetch.Lines(unsafe.Pointer(p.dictionary.head(hash)), 1)
	}
	for _, hash := range hashes {
		if ref := *p.dictionary.head(hash); ref != 0 {
			prefetch.Lines(p.arena.At(ref), 2*textAt)
		}
	}
}

// follow returns the link of a chain that names an object, or with 0 the chain's end.
func (p *Part) follow(link *ds.Ref, to ds.Ref) *ds.Ref {
	for *link != to {
		link = p.termAt(*link).next()
	}
	return link
}

func (p *Part) chainOf(t term) *ds.Ref { return p.dictionary.head(hashIn(t.space(), t.text())) }

func (p *Part) linkTo(t term) *ds.Ref { return p.follow(p.chainOf(t), p.terms.get(t.number())) }

// appendToChain returns the term that has followed the appended one so far.
func (p *Part) appendToChain(ref ds.Ref) (next ds.Ref) {
	t := p.termAt(ref)
	next, *t.next() = *t.next(), 0
	*p.follow(p.chainOf(t), 0) = ref
	return next
}

func (p *Part) addToDictionary(ref ds.Ref) {
	d := &p.dictionary
	if d.terms++; d.terms > d.buckets {
		d.heads.extend(d.buckets)
		if d.buckets++; d.buckets > 1 {
			head := d.heads.at(parentOf(d.buckets - 1))
			moved := *head
			for *head = 0; moved != 0; {
				moved = p.appendToChain(moved)
			}
		}
	}
	p.appendToChain(ref)
}

func (p *Part) removeFromDictionary(t term) {
	d := &p.dictionary
	*p.linkTo(t) = *t.next()
	for d.terms--; d.buckets > 2*d.terms; {
		if d.buckets--; d.buckets > 0 {
			last := d.heads.at(d.buckets)
			*p.follow(d.heads.at(parentOf(d.buckets)), 0), *last = *last, 0
		}
	}
	d.heads.trim(d.buckets)
}
