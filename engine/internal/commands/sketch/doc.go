// Package sketch has the five probabilistic types that Redis has in its module bf: Bloom filters, cuckoo filters, count-min
// sketches, top-k lists and t-digests. Importing the package declares them.
//
// Each value is a header in its key's root, and a body in object.Blocks:
//
//	root: state of the blocks │ header
//	        └──► body: bits, fingerprints, counters or centroids
//
// Hashes and arrays are Redis' own, bit for bit. A filter has forgotten its items, so nothing could convert an imported one.
// Headers and bodies are formats on disk.
//
// # Every copy gets the same content
//
// Followers repeat effects and compare digests, also on another kind of processor.
//
//   - A product of floats is rounded by float64(…) before it is added, or arm64 would fuse the two steps. Logarithms are those of log.go.
//   - The effect that creates a filter is LOADCHUNK of its header, which depends on no setting.
//   - An item that was refused for memory is not in the effect.
//   - A top-k list keeps the state of its random numbers, and a query of a t-digest compresses a copy. Both states fit into Redis'
//     file formats: see topkformat.go and tdigestformat.go.
//
// # Between sites
//
// Bloom filters, top-k lists and t-digests merge by a datatype.Journal (bloomjournal.go, topkjournal.go, tdigestjournal.go). Count-min sketches merge
// part by part (parts.go). A cuckoo filter merges as a whole, and the later value wins (whole.go). That would lose items, so a site refuses its writes.
// With a site of release 0.6.0, Bloom filters merge part by part too, and top-k lists and t-digests as a whole.
//
// Start with value.go and declare.go. Then read one type, such as bloom.go, bloomcommands.go and bloomformat.go.
package sketch
