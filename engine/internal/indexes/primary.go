package indexes

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// A Redis sends its replicas, and writes to its AOF, forms of the commands of search that can be repeated, such as FT._CREATEIFNX.
// Redis 8 also puts an underscore before their names.

// CommandName returns the name under which the command table has a command of a primary or of an AOF.
func CommandName(name []byte) []byte {
	if len(name) > 0 && name[0] == '_' && IsCommand(name[1:]) {
		return name[1:]
	}
	return name
}

// IsCommand reports whether a name is one of search.
func IsCommand(name []byte) bool {
	return len(name) > 3 && name[2] == '.' && bytes.EqualFold(name[:2], []byte("FT"))
}

// IsDrop reports whether a command drops an index. Unlike the other commands on definitions, it may change keys.
func IsDrop(name []byte) bool {
	return IsCommand(name) && bytes.Contains(bytes.ToUpper(name), []byte("DROP"))
}

var repeatable = map[string]string{
	"FT.CREATE": "FT._CREATEIFNX", "FT.ALTER": "FT._ALTERIFNX", "FT.DROPINDEX": "FT._DROPINDEXIFX", "FT.DROP": "FT._DROPIFX",
	"FT.ALIASADD": "FT._ALIASADDIFNX", "FT.ALIASDEL": "FT._ALIASDELIFX",
}

// Repeatable returns a command on definitions in the form that does nothing the second time.
func Repeatable(args [][]byte) [][]byte {
	name := strings.ToUpper(string(CommandName(args[0])))
	if other, has := repeatable[name]; has {
		name = other
	}
	return slices.Concat([][]byte{[]byte(name)}, args[1:])
}

// Describe names a command on definitions in a message, with its index and its alias.
func Describe(args [][]byte) string {
	words := 2
	if bytes.Contains(bytes.ToUpper(args[0]), []byte("ALIAS")) {
		words = 3
	}
	return fmt.Sprintf("%.64q", args[:min(words, len(args))])
}
