package bench

import (
	"context"
	"fmt"

	"hyperkv/bench/internal/generator"
)

// A Mix is a load for a Go benchmark, such as the one that the compiler's profile is taken under.
type Mix struct {
	// Commands are templates, or names of the generator's tests.
	Commands []string
	// InOrder sends the commands one after the other, and not at random.
	InOrder  bool
	Pipeline int
	Keys     uint64
	// DataMin and DataMax bound the bytes of a value; 0 is the generator's default.
	DataMin, DataMax int
}

// Send sends so many requests to a TCP address. An error reply is an error.
func (m Mix) Send(ctx context.Context, address string, requests int64) error {
	w := generator.Workload{Requests: requests, Pipeline: m.Pipeline, InOrder: m.InOrder, Keys: generator.Keys{Count: m.Keys}, DataMin: m.DataMin, DataMax: m.DataMax}
	for _, command := range m.Commands {
		op, err := generator.Builtin(command, 1)
		if err != nil {
			op, err = generator.Template(command, 1)
		}
		if err != nil {
			return err
		}
		w.Ops = append(w.Ops, op)
	}
	result, err := generator.Run(ctx, generator.Target{Network: "tcp", Address: address}, w)
	if err == nil && result.Errors > 0 {
		err = fmt.Errorf("error replies: %v", result.ErrorTexts)
	}
	return err
}
