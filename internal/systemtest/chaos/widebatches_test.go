//go:build linux

package chaos

import (
	"fmt"
	"strings"
)

// writeWideBatch makes a batch over all shards of one group that followers apply in parallel, with a barrier in its middle. Each
// value depends on the order of the effects, and the nodes compare their values among themselves.
func writeWideBatch(c *client) {
	const keys = 150
	var commands [][]string
	for i := range keys {
		commands = append(commands, []string{"SET", fmt.Sprint("wide", i), strings.Repeat("x", 100+c.rand.IntN(20))})
	}
	commands = append(commands, []string{"COPY", fmt.Sprint("wide", 1+c.rand.IntN(keys-1)), "wide0", "REPLACE"})
	for i := range keys {
		commands = append(commands, []string{"APPEND", fmt.Sprint("wide", c.rand.IntN(keys)), fmt.Sprint(i)})
	}
	c.exec(commands...)
}
