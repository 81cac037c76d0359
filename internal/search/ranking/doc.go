// Package ranking keeps the first few of many items, in memory for those few.
//
// Start with Top in top.go.
package ranking
