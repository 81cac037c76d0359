// Package records reads a user's own data: CSV, JSON lines, a JSON array, or a folder of documents. It knows no server.
//
//	file, pipe ─► gunzip ─► UTF-8 ─┬─► rows of CSV ──┐
//	                               └─► JSON objects ─┼─► Record ─► Keys names it, Duplicates notes the name
//	folder ─► one record for each file ──────────────┘
//
// An Input can be read again and again, and holds one record at a time. Values stay as they were written. Where a file
// allows two readings, the error names the line and the flag that decides.
//
// Start with Input in input.go and Record in record.go.
package records
