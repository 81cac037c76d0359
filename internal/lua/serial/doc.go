// Package serial has the libraries with which scripts of Redis write and read data: cjson,
// cmsgpack and struct.
//
// What they write is what Redis' scripts write, byte for byte, but for the order of keys,
// which is that of the table. They read what Redis reads, also where that is more than the
// format allows, and call errors by the same names.
//
// None follows data deeper than Redis does, and all take steps of the machine's budget in
// proportion to what they write or read.
package serial

import "hyperkv/internal/lua"

// Open puts all libraries into the globals. It returns the settings of cjson.
func Open(m *lua.Machine) *JSONSettings {
	settings := OpenCJSON(m)
	OpenCMsgpack(m)
	OpenStruct(m)
	return settings
}

const (
	// bytesPerStep is how many bytes are written or read in the time of one step.
	bytesPerStep = 16

	// nestedMax is how deep data may be nested, whatever a script allows: about what the
	// stack of C Lua has room for.
	nestedMax = 3999

	// valuesKeptMax is for how many values a library keeps memory.
	valuesKeptMax = 1024
)
