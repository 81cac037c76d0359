// Package xxh3 has the XXH3 hashes that clients see, and that have to equal those of Redis: the digests of strings, and the
// IDs of XADD IDMPAUTO.
package xxh3
