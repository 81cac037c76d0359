// Package values writes a key's value in the format of RDB files, whatever its type: what DUMP, MIGRATE, snapshots
// and slot moves share. The formats themselves are declared in engine/internal/datatype, whose Builder reads them.
//
// Start with Write in write.go.
package values
