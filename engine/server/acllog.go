package server

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"strconv"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/connection"
	"hyperkv/resp"
)

// ACL LOG [count | RESET]
func aclLog(c *engine.Context) error {
	count := int64(10)
	switch {
	case len(c.Args) > 3:
		return subcommandSyntax(c)
	case len(c.Args) == 3 && resp.WordIs(c.Args[2], "RESET"):
		c.Engine.Refusals.Reset()
		return c.Reply.OK()
	case len(c.Args) == 3:
		var ok bool
		if count, ok = resp.ParseInt(c.Args[2]); !ok {
			return resp.ErrNotInteger
		}
	}
	w, now := c.Reply, c.Engine.Now()
	entries := c.Engine.Refusals.Latest(int(max(count, 0)))
	w.Array(len(entries))
	for _, e := range entries {
		w.Map(10)
		w.BulkString("count")
		w.Int(e.Count)
		for _, part := range [][2]string{
			{"reason", e.Why.String()}, {"context", string(e.Where)}, {"object", e.Object}, {"username", e.User},
		} {
			w.BulkString(part[0])
			w.BulkString(part[1])
		}
		w.BulkString("age-seconds")
		w.Double(float64(now.UnixMilli()-e.Updated.UnixMilli()) / 1000)
		w.BulkString("client-info")
		w.BulkString(connection.Describe(e.Client, e.Killed))
		w.BulkString("entry-id")
		w.Int(e.ID)
		w.BulkString("timestamp-created")
		w.Int(e.Created.UnixMilli())
		w.BulkString("timestamp-last-updated")
		w.Int(e.Updated.UnixMilli())
	}
	return nil
}

const (
	passwordBits    = 256
	passwordBitsMax = 4096
)

// ACL GENPASS [bits]
func aclGenPass(c *engine.Context) error {
	bits := int64(passwordBits)
	switch len(c.Args) {
	case 2:
	case 3:
		var ok bool
		if bits, ok = resp.ParseInt(c.Args[2]); !ok {
			return resp.ErrNotInteger
		}
	default:
		return subcommandSyntax(c)
	}
	if bits <= 0 || bits > passwordBitsMax {
		return errors.New("ACL GENPASS argument must be the number of bits for the output password, a positive number up to " +
			strconv.Itoa(passwordBitsMax))
	}
	random := make([]byte, (bits+7)/8)
	if _, err := rand.Read(random); err != nil {
		return err
	}
	return c.Reply.BulkString(hex.EncodeToString(random)[:(bits+3)/4])
}
