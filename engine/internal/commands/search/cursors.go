package search

import (
	"math"
	"sync"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/search/schema"
	"hyperkv/resp"
)

const (
	// These three are Redis' defaults.
	pageRowsDefault    = 1000
	cursorIdleMax      = 5 * time.Minute
	cursorsPerIndexMax = 128

	errNoCursor   resp.Error = "Cursor not found"
	errCursorBusy resp.Error = "ERR another client is reading the cursor"
)

// cursors are the results of FT.AGGREGATE that clients read in pages. A cursor has finished rows, so later writes do not change
// it, unless it keeps portions. Its memory counts as that of a query. Safe for concurrent use.
type cursors struct {
	mu   sync.Mutex // guards byID and the cursors in it
	byID map[int64]*cursor
}

type cursor struct {
	*result
	server *server
	index  *index
	// account is the only user who may read the cursor.
	account  *users.Account
	pageRows int
	bytes    int64
	idleMax  time.Duration
	idle     *time.Timer
	// isRunning reports whether the next portion is being computed.
	isRunning bool
}

// begin answers with the first page, and keeps the other rows with the run's memory.
func (all *cursors) begin(r *run, rows *result, pageRows int, idleMax time.Duration, w *resp.Writer) error {
	w.Array(2)
	if rows.reply(w, pageRows); rows.isEmpty() {
		return w.Int(0)
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.of(r.index) >= cursorsPerIndexMax {
		return schema.Errorf("INDEX_CURSOR_LIMIT of %d has been reached for an index", cursorsPerIndexMax)
	}
	if err := r.countBytes(); err != nil {
		return err
	} else if r.counted > all.roomLocked(r) && (r.mayKeepPortions || len(all.byID) > 0) {
		return errQueryMemory
	} else if all.byID == nil {
		all.byID = map[int64]*cursor{}
	}
	id := int64(0)
	for id == 0 || all.byID[id] != nil {
		id = r.server.newCursorID()
	}
	c := &cursor{result: rows, server: r.server, index: r.index, account: r.account, pageRows: pageRows, bytes: r.counted, idleMax: idleMax}
	c.idle = time.AfterFunc(idleMax, func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		all.end(id)
	})
	all.byID[id], r.counted = c, 0
	return w.Int(id)
}

// room is how much memory a further cursor of a run may keep. Cursors leave a quarter of the memory of queries to those that run, so
// that forgotten ones stop no search. Only a lone cursor that cannot keep portions may take all.
func (all *cursors) room(r *run) int64 {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.roomLocked(r)
}

func (all *cursors) roomLocked(r *run) int64 {
	ofServer, ofDatabase := r.server.memoryMax()/4*3, r.bytesMax/4*3
	for _, c := range all.byID {
		if ofServer -= c.bytes; c.index.database == r.database {
			ofDatabase -= c.bytes
		}
	}
	return min(ofServer, ofDatabase)
}

// of counts the cursors of an index. It and end are called with mu held.
func (all *cursors) of(x *index) (n int) {
	for _, c := range all.byID {
		if c.index.lineage == x.lineage {
			n++
		}
	}
	return n
}

func (all *cursors) end(id int64) {
	if c := all.byID[id]; c != nil {
		c.idle.Stop()
		c.server.queryBytes.add(c.index.database, -c.bytes)
		delete(all.byID, id)
	}
}

// endAll is called when an index is dropped.
func (all *cursors) endAll(x *index) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for id, c := range all.byID {
		if c.index.lineage == x.lineage {
			all.end(id)
		}
	}
}

// count returns how many cursors the server has, and how many of those are of an index.
func (all *cursors) count(x *index) (total, ofIndex int) {
	all.mu.Lock()
	defer all.mu.Unlock()
	return len(all.byID), all.of(x)
}

func callerOfCursor(c *engine.Context) caller {
	return caller{account: c.Session.Account(), database: c.Session.DB(), command: c.Command.Ruled().ID()}
}

// with calls use with the cursor that a command names, unless that is of another user or database.
func (all *cursors) with(by caller, args [][]byte, use func(id int64) error) error {
	id, ok := resp.ParseInt(args[3])
	if !ok {
		return schema.Errorf("Bad cursor ID")
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if cursor := all.byID[id]; cursor == nil || cursor.account != by.account || cursor.index.database != by.database {
		return errNoCursor
	} else if !by.mayUse(cursor.index.Index, users.Read) {
		return errNoPermission
	}
	return use(id)
}

// FT.CURSOR READ index cursor-id [COUNT count]
func cursorRead(c *engine.Context) error {
	return serverOf(c.Engine.Shards).cursors.read(callerOfCursor(c), c.Args, c.Reply)
}

func (all *cursors) read(by caller, args [][]byte, w *resp.Writer) error {
	a, count := &schema.Args{Rest: schema.Strings(args[4:])}, 0
	if a.Is("COUNT") {
		count = a.Int(0, math.MaxInt32)
	}
	if a.More() {
		a.Fail(schema.Errorf("Unknown argument `%.64s`", a.Text()))
	}
	if a.Err != nil {
		return a.Err
	}
	return all.with(by, args, func(id int64) error {
		cursor := all.byID[id]
		if cursor.isRunning {
			return errCursorBusy
		} else if len(cursor.rows) == 0 && cursor.remainder != nil {
			return errNeedsPortion
		}
		if count > 0 {
			cursor.pageRows = count
		}
		cursor.idle.Reset(cursor.idleMax)
		w.Array(2)
		if cursor.reply(w, cursor.pageRows); cursor.isEmpty() {
			all.end(id)
			id = 0
		}
		return w.Int(id)
	})
}

// FT.CURSOR DEL index cursor-id
func cursorDelete(c *engine.Context) error {
	return serverOf(c.Engine.Shards).cursors.delete(callerOfCursor(c), c.Args, c.Reply)
}

func (all *cursors) delete(by caller, args [][]byte, w *resp.Writer) error {
	return all.with(by, args, func(id int64) error {
		all.end(id)
		return w.OK()
	})
}
