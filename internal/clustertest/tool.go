package clustertest

import (
	"cmp"
	"context"
	"strings"

	"hyperkv/internal/client"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/clustertools"
)

// An Operation is a command of "hyperkv cluster".
type Operation func(context.Context, *clustertools.Tool) error

// Operate runs a command through a node, and returns what the command has printed. The test fails if the command does not end.
func (c *Cluster) Operate(node int, operation Operation) (out string, err error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), testkit.Patience)
	defer cancel()
	var printed strings.Builder
	tool := &clustertools.Tool{Out: &printed, Dial: func(address string) (*client.Conn, error) {
		return client.Dial(ctx, client.Options{Network: "tcp", Address: cmp.Or(address, c.Address(node)), Patience: testkit.Patience})
	}}
	defer tool.Close()
	if err = operation(ctx, tool); ctx.Err() != nil {
		c.t.Fatalf("the command does not end: %v\n%s", err, &printed)
	}
	return printed.String(), err
}
