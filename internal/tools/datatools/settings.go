package datatools

import (
	"bytes"
	"fmt"
	"strings"
	"sync"

	"hyperkv/internal/effect"
	"hyperkv/internal/shell"
	"hyperkv/resp"
	"hyperkv/shard"
)

// databasesDefault is the default of the setting databases, and databasesMax its upper bound.
const databasesDefault, databasesMax = 16, shard.LedgerFirst

// StartSettings are the settings that the data in a directory needs.
type StartSettings struct {
	Backend   string // storage_backend; empty if any will do
	Databases int    // the lowest setting of databases
	Site      bool   // a start without site_id would drop the CRDT metadata
}

// Advice tells how to start a server on the directory. The data of a site has neither its site_id nor its site_peers,
// so the command takes both from the shell, which refuses to run it without them.
func (s StartSettings) Advice(dir string) string {
	text := "start it with: hyperkv serve --data-dir " + shell.Quote(shell.Path(dir))
	if s.Backend != "" {
		text += " --storage-backend " + shell.Quote(s.Backend)
	}
	if s.Databases > databasesDefault {
		text += fmt.Sprint(" --databases ", s.Databases)
	}
	if s.Site {
		text = "this is the data of a site: keep its site_id and site_peers in the configuration, or set SITE_ID and SITE_PEERS to them\n" +
			text + ` --site-id "${SITE_ID:?}" --site-peers "${SITE_PEERS?}"`
	}
	return text
}

// needs lists the settings for check. It is empty if a start accepts the data with any.
func (s StartSettings) needs() string {
	var all []string
	if s.Backend != "" {
		all = append(all, "storage_backend "+s.Backend)
	}
	if s.Databases > 1 {
		all = append(all, fmt.Sprintf("databases %d or more", s.Databases))
	}
	if s.Site {
		all = append(all, "its site_id and site_peers, to remain a site")
	}
	return strings.Join(all, "; ")
}

// A databaseCounter finds the lowest setting of databases that keys and effects need. Safe for concurrent use.
type databaseCounter struct {
	mu     sync.Mutex
	needed int
}

func (c *databaseCounter) need(databases int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.needed = max(c.needed, min(databases, databasesMax))
}

// Play is a journal.PlayFunc.
func (c *databaseCounter) Play(effects []effect.Effect, _ bool) error {
	needed := 0
	for _, effect := range effects {
		needed = max(needed, shard.DatabasesFor(effect.Database))
		for _, arg := range databaseArgs(effect.Args) {
			if number, ok := resp.ParseInt(arg); ok {
				needed = max(needed, int(min(number, databasesMax))+1)
			}
		}
	}
	c.need(needed)
	return nil
}

// databaseArgs returns the arguments of a command among which a number is that of a database.
func databaseArgs(args [][]byte) [][]byte {
	switch {
	case len(args) < 3:
		return nil
	case bytes.EqualFold(args[0], []byte("swapdb")): // SWAPDB a b
		return args[1:]
	case bytes.EqualFold(args[0], []byte("move")): // MOVE key db
		return args[2:]
	case bytes.EqualFold(args[0], []byte("copy")): // COPY source destination [DB db] [REPLACE]
		return args[3:]
	}
	return nil
}
