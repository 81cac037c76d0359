package server

import (
	"hyperkv/engine"
	"hyperkv/resp"
)

// Info returns sections of INFO without running a command, so that reading the statistics does not change them. Any
// goroutine may call Info.
func Info(e *engine.Engine, sections ...string) string { return infoText(e, sections) }

// LatencyHistograms returns the reply of LATENCY HISTOGRAM in RESP2, in the same way as Info.
func LatencyHistograms(e *engine.Engine) []byte {
	w := resp.Writer{Proto: 2}
	at, n := w.Deferred(), 0
	for _, command := range e.CountedCommands() {
		if s := e.CommandStats(command.ID()); s.Calls > 0 {
			w.BulkString(command.FullName())
			writeHistogram(&w, &s)
			n++
		}
	}
	w.SetMap(at, n)
	return w.Buf
}
