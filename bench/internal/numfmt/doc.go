// Package numfmt formats the numbers that both the bars of a comparison and the tables
// of a report show, so that a figure reads the same in both. All of it is in numfmt.go.
package numfmt
