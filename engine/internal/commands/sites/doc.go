// Package sites is the family of CRDT commands: those that show and steer a site, and those that name the way in
// which a key merges. What is behind them is in the packages linking and merging.
//
// Start with Family in sites.go.
package sites
