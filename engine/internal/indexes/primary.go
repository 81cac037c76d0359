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
	if len(name) > 0 && name[0] == '_' && hasPrefix(name[1:], "FT.") {
		return name[1:]
	}
	return name
}

// IsCommand reports whether a name is one of search. Those on suggestions do not count: they work on keys, as other commands do.
func IsCommand(name []byte) bool {
	return hasPrefix(name, "FT.") && !hasPrefix(name, "FT.SUG")
}

func hasPrefix(name []byte, prefix string) bool {
	return len(name) > len(prefix) && bytes.EqualFold(name[:len(prefix)], []byte(prefix))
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
