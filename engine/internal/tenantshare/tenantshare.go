// Package tenantshare is what the engine and the script cache say to each other about tenants.
package tenantshare

// A Share is a tenant's part of the script cache. The zero value is that of all clients without a limit on memory.
type Share struct {
	// Tenant names the user or the database, as error replies do.
	Tenant string
	// Bytes bounds the tenant's scripts of SCRIPT LOAD, and again those of EVAL.
	Bytes int
	// CompileBytes bounds the memory for compiling one script.
	CompileBytes int64
}

// A Cache is an engine.Scripting that knows shares.
type Cache interface {
	// RememberFor is Remember at the cost of a share.
	RememberFor(share Share, source []byte)
}
