package disk

import "io"

// A MappableFile is a File that can be written through memory.
type MappableFile interface {
	File
	// Map maps the first n bytes, which the caller has reserved. The Mapping outlives Close of the file.
	Map(n int) (Mapping, error)
	// MapsReliably reports whether mappings are known to work well on the file's file system.
	MapsReliably() bool
}

// A Mapping writes to a file without a system call. What WriteAt has stored survives the end of the process, and
// any of its pages may be lost with the power. WriteAt returns an error where the file system cannot provide a page.
// It may also fail if another program has changed the first 32 bytes. Behind those, WriteAt is safe for concurrent use at
// places that do not overlap.
type Mapping interface {
	io.WriterAt
	io.Closer
}
