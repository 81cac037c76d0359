// Package s3 is the archive.Store in a bucket of S3, or of a server that speaks its protocol.
//
// It asks for the role of the machine only when it is told to.
// A transfer that breaks off or stalls is tried again, and a download goes on where it was.
// Start with Open.
package s3
