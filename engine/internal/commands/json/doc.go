// Package json has the commands on JSON documents, with the replies and errors of Redis 8.
//
//	json ─► jsonpath ─► document ─► packed
//
// Every write has the same four steps, so a command that fails has changed nothing:
//
//  1. Parse the values and the path.
//  2. Open the document, and locate all matches.
//  3. For each match, check the change, plan it as a document.Edit and write the reply.
//  4. Apply all edits at once, and report the event.
//
// A path that begins with "$" gets a reply for each match, with null for a match of the wrong type. A legacy path gets one
// reply, or an error if nothing fits.
//
// Effects are the commands as they were sent, but for JSON.MSET, JSON.NUMPOWBY, the FORMAT of JSON.ARRPOP, and a JSON.NUMINCRBY at a
// site that turns a float into an integer. The limits on work and size are for clients: a log or a primary is never refused.
//
// Start with the table in json.go, then read request.go. Package datatype declares the type for files and digests.
package json
