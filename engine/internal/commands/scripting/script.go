package scripting

import (
	"crypto/sha1"
	"encoding/hex"
	"strings"
	"sync/atomic"

	"hyperkv/engine"
	"hyperkv/internal/lua"
	"hyperkv/resp"
)

// A script is a source that was compiled. Immutable but for what is atomic.
type script struct {
	source, sha string       // the SHA1 in hexadecimal digits
	program     *lua.Program // nil: see cache.addUncompiled
	bytes       int          // of source and program
	flags       flags
	declared    bool // it has said which flags it has

	// used is when it was last used, as the cache counts.
	used atomic.Uint64
	// gone says that the cache has let go of it.
	gone atomic.Bool
	// loaded says that SCRIPT LOAD has brought it, so that it stays. Guarded by the cache.
	loaded bool
	// owner is the usage for which it counts. Guarded by the cache.
	owner *usage
	// senders are the Share.Owner of the clients that have sent the source. An EVAL that a machine has prepared before adds none.
	// Guarded by the cache.
	senders []string
}

// flags are what scripts and functions may say of themselves.
type flags uint8

const (
	noWrites flags = 1 << iota
	allowOOM
	allowStale
	noCluster
	allowCrossSlot
)

// flagNames are in the order in which FUNCTION LIST shows them.
var flagNames = [...]struct {
	flag flags
	name string
}{
	{noWrites, "no-writes"}, {allowOOM, "allow-oom"}, {allowStale, "allow-stale"}, {noCluster, "no-cluster"},
	{allowCrossSlot, "allow-cross-slot-keys"},
}

func flagNamed(name string) (flags, bool) {
	for _, f := range &flagNames {
		if f.name == name {
			return f.flag, true
		}
	}
	return 0, false
}

// rights are what a script with such flags may do.
func (f flags) rights() (r engine.ScriptRight) {
	if f&noWrites == 0 {
		r |= engine.MayWrite
	}
	if f&allowOOM != 0 {
		r |= engine.MayGrow
	}
	if f&allowStale != 0 {
		r |= engine.MayBeStale
	}
	return r
}

// scriptChunk is what messages call the source.
const scriptChunk = "@user_script"

// newScript makes a script that has no program yet, and returns the part of its source that is Lua.
func newScript(source string) (s *script, body string, err error) {
	s = &script{source: source, sha: shaOf(source), bytes: len(source)}
	if !strings.HasPrefix(source, "#!") {
		return s, source, nil
	}
	end := strings.IndexByte(source, '\n')
	if end < 0 {
		return nil, "", resp.Error("ERR Invalid script shebang")
	}
	return s, source[end:], s.readHeader(source[:end]) // the line end stays, so that lines keep their numbers
}

// compile makes a script of its source.
func compile(source string, bounds compileBounds) (*script, error) {
	s, body, err := newScript(source)
	if err != nil {
		return nil, err
	}
	if s.program, err = bounds.compile(body, scriptChunk, "ERR Error compiling script (new function): "); err != nil {
		return nil, err
	}
	s.bytes += s.program.Bytes()
	return s, nil
}

func shaOf(source string) string {
	sum := sha1.Sum([]byte(source))
	return hex.EncodeToString(sum[:])
}

// readHeader reads the first line of a script: "#!lua flags=no-writes,allow-oom".
func (s *script) readHeader(line string) error {
	words := strings.Split(line, " ")
	if words[0] != "#!lua" {
		return resp.Error("ERR Unexpected engine in script shebang: " + words[0])
	}
	s.declared = true
	for _, word := range words[1:] {
		list, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return resp.Error("ERR Unknown lua shebang option: " + word)
		}
		if list == "" {
			continue
		}
		for name := range strings.SplitSeq(list, ",") {
			f, ok := flagNamed(name)
			if !ok {
				return resp.Error("ERR Unexpected flag in script shebang: " + name)
			}
			s.flags |= f
		}
	}
	return nil
}
