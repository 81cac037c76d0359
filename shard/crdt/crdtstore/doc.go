// Package crdtstore keeps the values of package crdt, and your own crdt.Value types, under the keys of a server. With
// active-active replication, all sites end with the merge of all writes, and the server needs no merge code.
//
// A key is a hash with one field per site. A field has the whole state as its site last wrote it:
//
//	crdt:<site>:<lineage>:<version>  ─►  go "<type name>" <writer>,<writer>… <crdt.State>
//
// A read merges all fields. A write:
//
//  1. Reads and merges all fields, and asks INFO for the site_id and the run_id.
//  2. Applies the change.
//  3. Replaces the site's field, if that is still the field that was read (compare-and-set). Otherwise the write
//     starts again.
//
// Each write has a random version, so a field is never overwritten, and is deleted only by a writer who has merged it.
// A site that is restored from a backup therefore cannot destroy the later state that other sites hold for it.
//
// A crdt.Site must never forget its own changes, but a server's site does: when it is restored, which gives it a new
// run_id, and when the key is deleted or expires, after which its field starts a new random lineage. So changes are made
// by a writer, whose ID is made of both. Each field lists its writers in ascending order, and a writer's place in that
// list is its crdt.Site. A read renumbers all states to one list before it merges them.
//
// Python's kvstore.crdt uses the same protocol with another encoding. Start with Store in store.go; field.go has the
// fields and the writers, and client.go what is needed of a client.
package crdtstore
