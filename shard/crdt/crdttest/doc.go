// Package crdttest checks that a crdt.Value keeps the laws on which package crdt relies.
//
// Check tells a story from a seed: two to five sites change the value while their messages are delayed, lost,
// repeated and reordered, their clocks are off by up to an hour, and they restart, join and leave.
//
// Start with Check in laws.go; story.go is what happens to the sites.
package crdttest
