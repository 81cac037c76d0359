package pubsub_test

import (
	"fmt"
	"testing"

	"hyperkv/engine"
	"hyperkv/resp"
)

// BenchmarkPublish publishes from clients on one loop to subscribers on the same, or on another.
// An operation is one PUBLISH.
func BenchmarkPublish(b *testing.B) {
	const (
		channel    = "news:0123456789"
		publishers = 25
		burst      = 16
	)
	var commands []byte
	for i := range burst {
		commands = resp.AppendCommandString(commands, "PUBLISH", channel, fmt.Sprintf("a message of thirty-two bytes %02d", i))
	}
	measure := func(name string, there bool, subscribers int, command func(i int) []string) {
		b.Run(name, func(b *testing.B) {
			h := newLoops(b, 2)
			var heard counter
			home := 0
			if there {
				home = 1
			}
			for i := range subscribers {
				h.open(home, &heard).Feed(resp.AppendCommandString(nil, command(i)...))
			}
			var sessions []*engine.Session
			for range publishers {
				sessions = append(sessions, h.open(0, new(counter)))
			}
			heard = counter{}
			b.ReportAllocs()
			b.ResetTimer()
			for n := 0; n < b.N; {
				for _, s := range sessions {
					s.Feed(commands)
					n += burst
				}
				for i := range h.loops {
					h.look(i)
				}
			}
			b.ReportMetric(float64(heard.writes)/float64(b.N), "writes/op")
		})
	}
	subscribe := func(int) []string { return []string{"SUBSCRIBE", channel} }
	pattern := func(i int) []string { return []string{"PSUBSCRIBE", channel[:5+i] + "*"} }
	measure("0", false, 0, subscribe)
	measure("1", false, 1, subscribe)
	measure("1there", true, 1, subscribe)
	measure("50", false, 50, subscribe)
	measure("50there", true, 50, subscribe)
	measure("10patterns", false, 10, pattern)
	measure("10patternsthere", true, 10, pattern)
}

// counter counts what a client is sent.
type counter struct{ writes, bytes int }

func (c *counter) Write(p []byte)            { c.writes++; c.bytes += len(p) }
func (c *counter) WriteAnyway(p []byte)      { c.Write(p) }
func (c *counter) Unsent() int               { return 0 }
func (c *counter) NotifyDrained(int, func()) {}
func (c *counter) Close()                    {}
