// Package expiring has what the commands on members that expire have in common: those on the
// fields of hashes, such as HEXPIRE, HTTL and HPERSIST, and those on the members of sets, such
// as SEXPIRE, STTL and SPERSIST.
//
//	request ──► Dialect, AddOptions: what the family calls its members, and what it was asked for
//	               │
//	               ▼
//	            Changes: members go, expire later, or stay for good
//	               │
//	               ▼ Tell
//	            the effects, with absolute times and without conditions; the events
//
// A family opens its Collection, reads what only it understands, and leaves the rest to this
// package. Start with Changes in changes.go.
package expiring
