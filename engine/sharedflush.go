package engine

import (
	"slices"

	"hyperkv/engine/internal/indexes"
	"hyperkv/resp"
)

// In a cluster the handlers of FLUSHALL and FLUSHDB leave search indexes alone, since those belong to the topology. The node that
// takes a client's flush drops them afterwards, by a SharedChange with the same command. A flush in MULTI or a script keeps them.

// flushedIndexes returns the test for the indexes that a command drops, nil unless the command is a flush.
func flushedIndexes(c *Command, database int) func(indexes.Definition) bool {
	if c.fullName != "flushall" && c.fullName != "flushdb" {
		return nil
	}
	return func(d indexes.Definition) bool { return c.fullName == "flushall" || d.Database == database }
}

// dropsIndexes reports whether a command is a flush that has indexes to drop.
func dropsIndexes(e *Engine, c *Command, database int) bool {
	isFlushed := flushedIndexes(c, database)
	return isFlushed != nil && slices.ContainsFunc(indexes.All(e.Shards), isFlushed)
}

// dropIndexes follows a command that all groups have run without an error.
func (x *scatterGather) dropIndexes() error {
	if !dropsIndexes(x.engine, x.command, x.caller.Database) {
		return nil
	}
	done := make(chan error, 1)
	x.engine.cluster.Share(&SharedChange{Commands: [][][]byte{x.args}, Databases: []int{x.caller.Database}}, func(err error) { done <- err })
	if err := <-done; err != nil {
		return resp.Error("ERR the keys are deleted, and the search indexes may still be there: " + err.Error())
	}
	return nil
}
