package json

import (
	"hyperkv/engine"
	"hyperkv/resp"
)

const (
	grows     = engine.Write | engine.DenyOOM
	perSearch = "O(N) with the part of the document that the path searches"
	perValue  = perSearch + ", and with the size of the values"
)

var reads, updates = engine.OneKey("RO access"), engine.OneKey("RW access update")

// Family is the table of the commands on JSON documents. Since names the version of Redis' JSON module.
var Family = engine.Family{Name: "json", Module: "ReJSON", Commands: []engine.Command{{
	Name: "JSON.SET", Arity: -4, Run: handler(set), Flags: grows, Keys: engine.OneKey("RW update"),
	Summary: "Sets the values at a path, adds a member, or makes a document.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key path value [condition(NX | XX)] [FPHA precision(BF16 | FP16 | FP32 | FP64)]",
}, {
	Name: "JSON.MSET", Arity: -4, Run: handler(mset), Flags: grows, Keys: engine.KeyRange(1, -1, 3, "RW update"), Check: triplesComplete,
	Summary: "Sets values in several documents, all at one moment.",
	Since:   "2.6.0", Complexity: perValue, Syntax: "triple(key path value) [(key path value) ...]",
}, {
	Name: "JSON.MERGE", Arity: -4, Run: handler(merge), Flags: grows, Keys: engine.OneKey("RW update"),
	Summary: "Applies a JSON merge patch to the values at a path.",
	Since:   "2.6.0", Complexity: perValue, Syntax: "key path value",
}, {
	Name: "JSON.DEL", Arity: -2, Run: handler(del), Flags: engine.Write, Keys: engine.OneKey("RW delete"),
	Summary: "Deletes the values at a path, and the key if its document is left empty.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key [path]",
}, {
	Name: "JSON.FORGET", Arity: -2, Run: handler(del), Flags: engine.Write, Keys: engine.OneKey("RW delete"),
	Summary: "Does the same as JSON.DEL.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key [path]",
}, {
	Name: "JSON.CLEAR", Arity: -2, Run: handler(clearValues), Flags: engine.Write, Keys: engine.OneKey("RW delete"),
	Summary: "Empties the arrays and objects at a path, and sets the numbers to 0.",
	Since:   "2.0.0", Complexity: perValue, Syntax: "key [path]",
}, {
	Name: "JSON.GET", Arity: -2, Run: handler(get), Flags: engine.Read, Keys: reads,
	Summary: "Returns the values at paths as JSON text.",
	Since:   "1.0.0", Complexity: perValue,
	Syntax: "key [INDENT indent] [NEWLINE newline] [SPACE space] [FORMAT format(STRING | EXPAND1 | EXPAND)] [path [path ...]]",
}, {
	Name: "JSON.MGET", Arity: -3, Run: handler(mget), Flags: engine.Read, Keys: engine.KeyRange(1, -2, 1, "RO access"),
	Summary: "Returns the values at one path of several documents.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key [key ...] path",
}, {
	Name: "JSON.RESP", Arity: -2, Run: handler(asRESP), Flags: engine.Read, Keys: reads,
	Summary: "Returns the values at a path as nested arrays.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key [path]",
}, {
	Name: "JSON.TYPE", Arity: -2, Run: handler(typeOf), Flags: engine.Read, Keys: reads,
	Summary: "Returns the types of the values at a path.",
	Since:   "1.0.0", Complexity: perSearch, Syntax: "key [path]",
}, {
	Name: "JSON.OBJKEYS", Arity: -2, Run: handler(objKeys), Flags: engine.Read, Keys: reads,
	Summary: "Returns the names of the members of the objects at a path.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key [path]",
}, {
	Name: "JSON.OBJLEN", Arity: -2, Run: handler(objLen), Flags: engine.Read, Keys: reads,
	Summary: "Counts the members of the objects at a path.",
	Since:   "1.0.0", Complexity: perSearch, Syntax: "key [path]",
}, {
	Name: "JSON.STRLEN", Arity: -2, Run: handler(strLen), Flags: engine.Read, Keys: reads,
	Summary: "Returns the lengths of the strings at a path, in bytes.",
	Since:   "1.0.0", Complexity: perSearch, Syntax: "key [path]",
}, {
	Name: "JSON.STRAPPEND", Arity: -3, Run: handler(strAppend), Flags: grows, Keys: engine.OneKey("RW insert"),
	Summary: "Appends a JSON string to the strings at a path.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key [path] value",
}, {
	Name: "JSON.TOGGLE", Arity: 3, Run: handler(toggle), Flags: engine.Write, Keys: updates,
	Summary: "Negates the booleans at a path.",
	Since:   "2.0.0", Complexity: perSearch, Syntax: "key path",
}, {
	Name: "JSON.NUMINCRBY", Arity: 4, Run: handler(addition.run), Flags: engine.Write, Keys: updates,
	Summary: "Adds to the numbers at a path.",
	Since:   "1.0.0", Complexity: perSearch, Syntax: "key path value",
}, {
	Name: "JSON.NUMMULTBY", Arity: 4, Run: handler(multiplication.run), Flags: engine.Write, Keys: updates,
	Summary: "Multiplies the numbers at a path.",
	Since:   "1.0.0", Complexity: perSearch, Syntax: "key path value",
}, {
	Name: "JSON.NUMPOWBY", Arity: 4, Run: handler(exponentiation.run), Flags: engine.Write, Keys: updates,
	Summary: "Raises the numbers at a path to a power.",
	Since:   "2.0.0", Complexity: perSearch, Syntax: "key path value",
}, {
	Name: "JSON.ARRLEN", Arity: -2, Run: handler(arrLen), Flags: engine.Read, Keys: reads,
	Summary: "Returns the lengths of the arrays at a path.",
	Since:   "1.0.0", Complexity: perSearch, Syntax: "key [path]",
}, {
	Name: "JSON.ARRINDEX", Arity: -4, Run: handler(arrIndex), Flags: engine.Read, Keys: reads,
	Summary: "Returns where a value first occurs in the arrays at a path.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key path value [range(start [stop])]",
}, {
	Name: "JSON.ARRAPPEND", Arity: -3, Run: handler(arrAppend), Flags: grows, Keys: engine.OneKey("RW insert"),
	Summary: "Appends values to the arrays at a path.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key path value [value ...]",
}, {
	Name: "JSON.ARRINSERT", Arity: -5, Run: handler(arrInsert), Flags: grows, Keys: engine.OneKey("RW insert"),
	Summary: "Inserts values before an element of the arrays at a path.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key path index value [value ...]",
}, {
	Name: "JSON.ARRPOP", Arity: -2, Run: handler(arrPop), Flags: engine.Write, Keys: engine.OneKey("RW access delete"),
	Summary: "Removes and returns an element, by default the last, of the arrays at a path.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key [FORMAT format(STRINGS | EXPAND1 | EXPAND)] [element(path [index])]",
}, {
	Name: "JSON.ARRTRIM", Arity: 5, Run: handler(arrTrim), Flags: engine.Write, Keys: engine.OneKey("RW delete"),
	Summary: "Keeps only a range of the arrays at a path.",
	Since:   "1.0.0", Complexity: perValue, Syntax: "key path start stop",
}, {
	Name: "JSON.DEBUG", Arity: -2, Flags: engine.Read, Categories: "json", Words: true,
	Summary: "Inspects documents.",
	Since:   "1.0.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "MEMORY", Arity: -3, Run: handler(debugMemory), Flags: engine.Read, Keys: engine.KeyAt(2, "RO"),
		Summary: "Returns about how many bytes the values at a path take.",
		Since:   "1.0.0", Complexity: perValue, Syntax: "key [path]",
	}},
}}}

// Some of Redis' errors lack a code, and two have "Err".
const (
	errWrongType    resp.Error = "Existing key has wrong Redis type"
	errNoKey        resp.Error = "ERR could not perform this operation on a key that doesn't exist"
	errNoPath       resp.Error = "ERR Path does not exist"
	errNotAnArray              = errNoPath + " or not an array"
	errNotAnObject             = errNoPath + " or not an object"
	errNotAString              = errNoPath + " or not a string"
	errNotABool                = errNoPath + " or not a bool"
	errNotANumber              = errNoPath + " or does not contains a number"
	errExpected     resp.Error = "WRONGTYPE wrong type of path value - expected "
	errNotAtRoot    resp.Error = "ERR new objects must be created at the root"
	errIndefinite   resp.Error = "Err wrong static path"
	errNoElement    resp.Error = "ERR array index out of range"
	errBounds       resp.Error = "ERR index out of bounds"
	errDepth        resp.Error = "ERR recursion limit exceeded"
	errOverflow     resp.Error = "ERR numeric overflow"
	errNotFinite    resp.Error = "ERR result is not a number"
	errOperand      resp.Error = "bad input number"
	errInteger      resp.Error = "Couldn't parse as integer"
	errNotUTF8      resp.Error = "Couldn't parse as UTF-8 string"
	errPrecision    resp.Error = "ERR invalid FPHA type"
	errFormat       resp.Error = "ERR wrong format"
	errReplyFormat  resp.Error = "ERR wrong reply format"
	errFormatRESP2  resp.Error = "ERR FORMAT argument is not supported on RESP2"
	errFormatLegacy resp.Error = "Legacy paths are supported only with FORMAT STRINGS"

	errBSON         resp.Error = "ERR FORMAT BSON is not supported"
	errReplySize    resp.Error = "ERR the reply would be too large for a document of this size, or for the memory of a tenant"
	errGrowth       resp.Error = "ERR the path would copy the value to more than 64 MiB"
	errDocumentSize resp.Error = "ERR the document would be larger than 1 GiB"
	errPathSize     resp.Error = "ERR the names on the way to a match are longer than a path may be"
)
