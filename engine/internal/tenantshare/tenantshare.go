// Package tenantshare is what the engine and the script cache say to each other about tenants.
package tenantshare

import "net/url"

// A Share is a tenant's part of the script cache. All clients without a limit on memory have one part, with an empty Tenant.
type Share struct {
	// Tenant names the user or the database, as error replies do.
	Tenant string
	// Bytes bounds the tenant's scripts of SCRIPT LOAD, again those of EVAL, and again its libraries.
	Bytes int
	// CompileBytes bounds the memory for compiling one script.
	CompileBytes int64
	// Owner is the client's OwnerOf if its user is confined to databases, with or without a limit on memory.
	Owner string
}

// OwnerOf names a user as the owner of a script or a library, in one word that is never empty.
func OwnerOf(user string) string { return "user:" + url.QueryEscape(user) }
