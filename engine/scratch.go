package engine

import (
	"errors"

	"hyperkv/engine/internal/indexes"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A Scratch is an engine without keys or clients, on which a node tries changes of settings, users and libraries: see
// sharedchange.go. It begins with the node's configured settings and only the default user. It belongs to one goroutine.
type Scratch struct {
	engine *Engine
	client *Client
}

// NewScratch makes a Scratch of a node that was built with the given families. Close it when done.
func (e *Engine) NewScratch(families []Family) (*Scratch, error) {
	params := e.Params.Scratch()
	params.Note("users", "")
	params.Note("aclfile", "") // which may have changed, or be broken
	scratch, err := New(Options{Config: e.config, Params: params, Families: families, Cluster: e.Cluster(), ClusterShards: 1})
	if err != nil {
		return nil, err
	}
	scratch.Accounts.file = e.Accounts.file
	client, err := scratch.NewClient()
	if err != nil {
		scratch.Close()
		return nil, err
	}
	return &Scratch{scratch, client}, nil
}

// Engine has the settings, users and libraries.
func (s *Scratch) Engine() *Engine { return s.engine }

var errSharesNothing = errors.New("the command changes no settings, users, libraries or indexes")

// RunChange runs the commands of a change, and gives the change their replies.
func (s *Scratch) RunChange(change *SharedChange) {
	account := &s.client.session.info.account
	own := account.Load()
	s.engine.tenants.triedShare.Store(&change.share)
	defer s.engine.tenants.triedShare.Store(nil)
	change.Replies = nil
	for i, args := range change.Commands {
		database := 0
		if i < len(change.Databases) {
			database = change.Databases[i]
		}
		if indexes.IsCommand(args[0]) || resp.WordIs(args[0], "FUNCTION") {
			account.Store(change.account)
		}
		change.Replies = append(change.Replies, s.run(database, args, change.FromPrimary))
		account.Store(own)
	}
}

// run runs a command that Shares, and returns its reply in RESP. The node's gate has passed the command.
func (s *Scratch) run(database int, args [][]byte, fromPrimary bool) []byte {
	e, session := s.engine, s.client.session
	e.tenants.triesCommand.Store(true)
	defer e.tenants.triesCommand.Store(false)
	var w resp.Writer
	c, err := e.Table.Resolve(args)
	switch {
	case err != nil:
	case flushedIndexes(c, database) != nil: // see sharedflush.go
		if catalog := indexes.Of(e.Shards); catalog != nil {
			catalog.Remove(flushedIndexes(c, database))
		}
		w.OK()
	case c.Shares == nil:
		err = errSharesNothing
	case c.Session != nil:
		err = c.Session(&Context{Engine: e, Session: session, Args: args, Reply: &w, Command: c, InTransaction: true})
	default:
		client := shard.Client{Primary: fromPrimary, Session: session}
		e.Shards.NewExclusive().Run(true, func(call *shard.Call) { runOn(call, c, part{args: args}, database, &client, &w) })
	}
	if err != nil {
		w.Reset()
		w.Error(err)
	}
	return w.Buf
}

// Close gives the memory back.
func (s *Scratch) Close() {
	_ = s.client.Close() // it cannot fail
	s.engine.Close()
}
