package engine

import (
	"hyperkv/internal/clock"
	"hyperkv/internal/scancursor"
	"hyperkv/resp"
	"hyperkv/shard"
)

// pageGroups is how many groups of keys a page looks at in one go. Whoever wants more, by a
// large COUNT, gets it from the keepers, and others have their turn in between.
const pageGroups = 256

// turnPage runs a command that goes from shard to shard until it has enough (SCAN): here as
// long as the shards are free, and from the first that is busy on wherever they are run. It
// never has two of them at a time.
func turnPage(s *Session, c *Command, args [][]byte, drop bool) {
	e := s.engine
	s.info.commands.Add(1)
	w := s.answer()
	mark := len(w.Buf)
	cursor, _ := shard.ParseCursor(args[1]) // what is wrong with it, the body will say
	page := shard.Page{Cursor: scancursor.Lengthen(cursor), Start: mark, Allowance: pageGroups, More: true}
	page.Forwarded = s.Proxied()
	took := int64(0)
	for page.More && page.Allowance > 0 {
		sh := e.Shards.Shards[shard.CursorShard(page.Cursor, len(e.Shards.Shards))]
		if e.foreignOnly || !sh.Enter() {
			break
		}
		took += runPage(sh.Call(), c, args, s.db, &s.client, &w, &page)
		sh.Exit()
	}
	if !page.More {
		s.countParts(c, args, w.Buf[mark:], took)
		s.answered(&w, mark, drop)
		return
	}
	t := &paging{command: c, args: cloneArgs(args), db: s.db, client: s.client, proto: s.proto, page: page, took: took}
	t.reply = append([]byte(nil), w.Buf[mark:]...)
	t.page.Start = 0
	t.session = s
	t.finished = func() { s.countParts(c, t.args, t.reply, t.took) }
	s.pipeline.wait(&t.pending, 0, drop)
	s.suspend(waitPipeline)                   // what comes next may change what it has not seen yet
	if page.Allowance > 0 && !e.foreignOnly { // the shard is only busy. A long job would keep all processors in use, and with them the contention
		e.Shards.Shards[shard.CursorShard(page.Cursor, len(e.Shards.Shards))].Post(&t.Node, t)
	} else {
		t.post(e.Shards)
	}
}

// runPage runs a command of turnPage on one shard.
func runPage(call *shard.Call, c *Command, args [][]byte, db int, client *shard.Client, w *resp.Writer, page *shard.Page) (nanos int64) {
	page.More = false // unless the body says so
	call.BeginClient(client, w)
	call.Begin(db, args)
	call.Command, call.Part, call.Page = c.id, true, page
	start := clock.TakeStamp()
	nanos = call.Execute(c.Run, start).Since(start)
	call.EndClient()
	return nanos
}

// paging is such a command on its way through the mailboxes.
type paging struct {
	pending
	shard.Node
	command *Command
	args    [][]byte
	db      int
	client  shard.Client
	proto   int
	page    shard.Page
	took    int64
}

// post sends it to the shard where it goes on. As it comes from shards, too, whose turn must
// not grow into that of another, it is their keepers who run it.
func (t *paging) post(set *shard.Set) {
	t.page.Allowance = pageGroups
	set.Shards[shard.CursorShard(t.page.Cursor, len(set.Shards))].PostLong(&t.Node, t)
}

// RunOn implements shard.Job.
func (t *paging) RunOn(sh *shard.Shard) {
	w := resp.Writer{Buf: t.reply, Proto: t.proto}
	t.took += runPage(sh.Call(), t.command, t.args, t.db, &t.client, &w, &t.page)
	t.reply = w.Buf
	if t.page.More {
		t.post(sh.Set())
		return
	}
	sh.Publish()
	t.session.loop.complete(&t.pending)
}
