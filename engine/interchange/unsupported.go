package interchange

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"hyperkv/engine"
	"hyperkv/internal/aof"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
)

// With ReplayOptions.Unsupported, a replay skips the keys and commands that HyperKV does not have. Later commands may
// still name a skipped key. Most of them, such as DEL and PEXPIREAT, do nothing to a missing key. Three commands
// overwrite another key with the skipped value, so the replay has to delete that other key: RENAME, COPY and RESTORE.
//
// An AOF holds only commands that succeeded. So the replay needs no list of the skipped keys: a source key that is
// missing was skipped.

// unknown reports whether the command table lacks a command or subcommand. row and err are what Table.Resolve returned.
func unknown(row *engine.Command, err error) bool {
	return err != nil && (row == nil || strings.HasPrefix(err.Error(), "ERR unknown subcommand"))
}

// skipKey is the rdb.Body.Unsupported of a replay.
func (p *player) skipKey(k *rdb.Key, what string) {
	p.skipped = true
	p.o.Unsupported.AddKey(k, what)
}

// skipCommand counts a command that is not replayed. format has one verb, for the command's name.
func (p *player) skipCommand(c *aof.Command, format string) {
	p.skipped = true
	var key []byte
	if len(c.Args) > 1 {
		key = c.Args[1]
	}
	name := bytes.ToUpper(c.Args[0][:min(len(c.Args[0]), 64)])
	p.o.Unsupported.AddCommand(fmt.Sprintf(format, name), c.Database, key)
}

// playSkipping is play for a replay that skips what is unsupported.
func (p *player) playSkipping(row *engine.Command, c *aof.Command) error {
	name := c.Args[0]
	if p.skipped && resp.WordIs(name, "COPY") {
		if err := p.deleteCopyDestination(c); err != nil {
			return err
		}
	}
	err := p.play(row, c.Database, c.Args)
	if _, rejected := errors.AsType[*engine.RejectedError](err); !rejected {
		return err
	}
	switch {
	case p.skipped && (resp.WordIs(name, "RENAME") || resp.WordIs(name, "RENAMENX")):
		return p.delete(c.Database, c.Args[2])
	case resp.WordIs(name, "RESTORE") || resp.WordIs(name, "RESTORE-ASKING"):
		if what := rdb.UnsupportedPayload(c.Args[3]); what != "" {
			p.skipKey(&rdb.Key{Database: c.Database, Name: c.Args[1]}, what)
			return p.delete(c.Database, c.Args[1])
		}
	case strings.Contains(err.Error(), string(resp.ErrSyntax)):
		p.skipCommand(c, "the command %q with an unknown option")
		return nil
	}
	return err
}

// deleteCopyDestination deletes the key that a COPY has created or replaced.
func (p *player) deleteCopyDestination(c *aof.Command) error {
	database := c.Database
	for i := 3; i+1 < len(c.Args); i++ {
		if n, ok := resp.ParseInt(c.Args[i+1]); ok && resp.WordIs(c.Args[i], "DB") {
			database = int(n)
		}
	}
	if database == c.Database && bytes.Equal(c.Args[1], c.Args[2]) {
		return nil // the COPY itself fails
	}
	return p.delete(database, c.Args[2])
}

var wordDel = []byte("DEL")

func (p *player) delete(database int, key []byte) error {
	return p.homes[p.shardOf(key)].Play(database, [][]byte{wordDel, key}, false)
}
