// Package toy is a RESP server whose replies a test decides: slow ones, wrong ones, or none.
// Only tests import it. Start with Start in toy.go.
package toy
