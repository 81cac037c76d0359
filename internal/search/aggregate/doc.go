// Package aggregate is the pipeline of FT.AGGREGATE, and the language of its expressions. It knows an index's definition, and no keys.
//
//	documents ─► Plan.Loads ─► APPLY │ FILTER │ GROUPBY │ SORTBY │ LIMIT, in any order and number ─► Run.Finish ─► rows
//
// A row is a list of values. The Plan gives each property a column, and GROUPBY begins a new list of columns. The caller loads
// one row for each document and pushes it through the steps. A step either passes a row on at once, or keeps what it needs until
// Finish. All that is kept is charged to a Meter, which ends the run when memory or time is used up.
//
// Start with Plan in plan.go, then read run.go. expression.go parses expressions, functions.go and time.go have their functions,
// and reducers.go those of GROUPBY. parts.go divides a plan among nodes, and portion.go a result that does not fit in memory.
// measure.go times the steps.
package aggregate
