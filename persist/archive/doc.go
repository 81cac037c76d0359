// Package archive keeps backups in a folder or a bucket: chains, each of a full backup and the
// increments behind it.
//
//	catalog ─► chain ─► last entry ─► … ─► first entry       each names the next by its SHA-256
//	                        │                  │
//	                     objects            objects          compressed, and encrypted with a Key
//
// The catalog is the only object that is ever replaced, and nothing counts before it is named
// there: whoever is killed leaves the archive as it was, or as it was to be. The catalog is
// authenticated by the key, so an object that is changed, cut, swapped or missing is noticed. No
// chain needs anything of another, so that whole chains can go.
//
// One Editor at a time has a lease, which stands in the catalog. The catalog is only replaced if it
// is the one that was read, so an editor that has lost its lease can do no harm.
//
// What the parts of an entry mean is its user's business. Start with Catalog in catalog.go, then
// Editor in editor.go.
package archive
