// Package clustertools is what hyperkv cluster does: it asks a node for a change by the commands of CLUSTER, and
// watches until that has come about. A change goes on when the tool is interrupted.
//
// Start with Tool in tool.go; status.go draws the tables, and recover.go is for a cluster that has lost a majority.
package clustertools
