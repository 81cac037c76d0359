package scripting

import (
	"errors"
	"fmt"

	"hyperkv/engine/internal/tenantshare"
	"hyperkv/internal/lua"
	"hyperkv/resp"
)

// compileBounds are what compiling one source may take. The zero value bounds nothing.
type compileBounds struct {
	memoryMax int64
	// pause is called every few microseconds, unless it is nil. Its error ends the compilation.
	pause func() error
	// share pays for the script in the cache.
	share tenantshare.Share
}

// bounds are those for a source that a client has sent.
func (k *keeper) bounds(pause func() error) compileBounds {
	return compileBounds{memoryMax: k.memoryMax.Load(), pause: pause}
}

// within returns the bounds for a client that has a share.
func (b compileBounds) within(share tenantshare.Share) compileBounds {
	b.share = share
	return b
}

// compile compiles a chunk. What is wrong with the source is a reply that begins with prefix.
func (b compileBounds) compile(source, chunk string, prefix resp.Error) (*lua.Program, error) {
	program, err := lua.Compile(source, chunk, func(bytes int) error {
		if b.memoryMax > 0 && int64(bytes) > b.memoryMax {
			return prefix + resp.Error(fmt.Sprintf("not enough memory: compiling needs more than script_memory_max (%d bytes)", b.memoryMax))
		}
		if most := b.share.CompileBytes; most > 0 && int64(bytes) > most {
			return prefix + resp.Error("not enough memory: compiling needs more than 'maxmemory' of "+b.share.Tenant+" allows")
		}
		if b.pause == nil {
			return nil
		}
		return b.pause()
	})
	if wrong := new(lua.Error); errors.As(err, &wrong) {
		return nil, prefix + resp.Error(wrong.Error())
	}
	return program, err
}
