// Package clusternode declares what the node of a cluster offers beyond engine.Cluster, which is released and so cannot grow.
//
// The engine finds these methods by a type assertion, and does without them otherwise. engine/replicated asserts the interface at
// compile time, so that a changed signature cannot silently switch them off.
package clusternode
