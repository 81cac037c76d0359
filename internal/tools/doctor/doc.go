// Package doctor finds what is wrong with a machine, a server and its peers, and says what to do.
//
//	the server ─► its process, if it runs here ─► its peers ─► all checks at once ─► findings ─► text, JSON, a report
//	none runs  ─► the configuration, and the limits of this process ─┘
//
// What is gathered first is an exam, which no check changes. The machine, its clock and the DNS are handed in, and only
// the server and the peers that it or the configuration names are connected to.
//
// A report is meant for strangers. So the text and the advice of a finding are our words, with numbers, settings and
// the addresses of servers. Whatever may name a key, a client or a user is in its details, which no report has; that
// includes all errors that servers answer.
//
// Start with Examine and the table of checks in doctor.go.
package doctor
