//go:build linux

package stress

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"time"

	"hyperkv/resp"
)

// A trigger brings the server of the first event into a state, in which that event then begins. The others follow by the clock.
// So does the first, if the state has not come when the patience ends.
var triggers = []*entry{
	{name: "any-time", weight: 2},
	{name: "at-limit", needs: "100%|400%", trigger: awaitFull, weight: 2, favours: "stop kill"},
	{name: "while-loading", needs: "!neither", trigger: restartUntil("loading:1"), favours: "kill stop flush"},
	{name: "while-building", needs: "indexed !neither", trigger: restartUntil("loading:0"), weight: 3},
	{name: "in-snapshot", needs: "!nodes", trigger: holdSnapshot, weight: 3, favours: "flush"},
}

// awaitFull waits until the applications have their data, or are refused.
func awaitFull(w *world, _ *server) {
	before := int64(-1)
	for deadline := time.Now().Add(*patience); time.Now().Before(deadline); w.pass(time.Second) {
		stored := w.peakBytes()
		if stored >= min(w.targetBytes(), 2*w.memoryBytes()) || w.wasFull.Load() && stored < before+w.memoryBytes()/512 {
			return
		}
		before = stored
	}
}

// restartUntil restarts the server with its data, and returns as soon as INFO has a line.
func restartUntil(line string) func(*world, *server) {
	return func(w *world, s *server) {
		awaitFull(w, s)
		defer w.disturb()()
		s.stop()
		for deadline := time.Now().Add(*patience); time.Now().Before(deadline); time.Sleep(2 * time.Millisecond) {
			s.supervise()
			if info := s.ask("INFO", "persistence").Text(); strings.Contains(info, line) || strings.Contains(info, "loading:0") {
				return
			}
		}
	}
}

// holdSnapshot fetches a copy as "redis-cli --rdb" does, so slowly that the snapshot outlasts the events.
func holdSnapshot(w *world, s *server) {
	awaitFull(w, s)
	s = s.writable()
	conn, err := net.Dial("tcp", s.address())
	if err == nil {
		request := resp.AppendCommandString(nil, "REPLCONF", "capa", "eof", "rdb-only", "1")
		context.AfterFunc(w.load.ctx, func() { _ = conn.Close() })
		_, err = conn.Write(resp.AppendCommandString(request, "SYNC"))
	}
	if err == nil {
		_, err = io.CopyN(io.Discard, conn, 64)
	}
	if w.history.Println(s, "holds a snapshot:", err); err != nil {
		return
	}
	ctx, before := w.load.ctx, s.diskBytes()
	w.watchers.Go(func() {
		defer func() { s.heldDiskBytes.Store(max(s.diskBytes()-before, 0)) }()
		for err := error(nil); !errors.Is(err, net.ErrClosed) && sleep(ctx, 100*time.Millisecond); {
			_, err = io.CopyN(io.Discard, conn, 64*kib)
		}
	})
}
