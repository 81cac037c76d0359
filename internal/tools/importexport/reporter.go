package importexport

import (
	"fmt"
	"io"
	"sync"
	"time"

	"hyperkv/internal/progress"
	"hyperkv/internal/quantity"
	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/migrate"
)

// A reporter tells the user what happens while a source is read.
type reporter struct {
	progress *progress.Meter
	note     func(format string, args ...any) // what the user should know
	// For ReadOptions.reportUnsupported, unsupported collects what HyperKV cannot read, and losses what the destination cannot take.
	unsupported, losses *rdb.Inventory
}

// newReporter shows the progress of a step and notes on messages, until it is stopped.
func newReporter(messages io.Writer, step string) reporter {
	meter := progress.Start(messages)
	meter.Begin(step, 0)
	var said sync.Map // a source that is read twice has the same notes twice
	return reporter{progress: meter, unsupported: new(rdb.Inventory), losses: new(rdb.Inventory), note: func(format string, args ...any) {
		text := fmt.Sprintf(format, args...)
		if _, again := said.LoadOrStore(text, true); !again {
			fmt.Fprintln(meter.Beside(messages), "note: "+text)
		}
	}}
}

// leftOut says that something does not come along, as the user has allowed.
func (r reporter) leftOut(what string) { r.note("left out: %s", what) }

// sourceLacks passes on what a source says that it lacks.
func (r reporter) sourceLacks(what string) { r.note("left out by the writer of the source: %s", what) }

// stop ends the showing, and says what there was in all.
func (r reporter) stop() string {
	r.progress.Stop()
	keys, bytes, took := r.progress.Counted()
	return fmt.Sprintf("%d keys (%.0f a second), %s read, in %s", keys, float64(keys)/took.Seconds(), quantity.Bytes(bytes), took.Round(time.Millisecond))
}

// count counts the keys that t takes.
func (r reporter) count(t migrate.Target) migrate.Target { return &countedTarget{t, r.progress} }

type countedTarget struct {
	migrate.Target
	meter *progress.Meter
}

func (c *countedTarget) Key(k *rdb.Key, raw []byte) error {
	c.meter.AddKeys(1)
	return c.Target.Key(k, raw)
}
