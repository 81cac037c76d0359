package search

import (
	"cmp"
	"context"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/search/lexicon"
	"hyperkv/internal/search/schema"
	"hyperkv/internal/slot"
	"hyperkv/resp"
	"hyperkv/shard"
)

// What differs in a cluster beside queries: the size of definitions, FT.DROPINDEX DD, and cursors of other nodes.

// sharedBytesMax bounds the definitions of a cluster together. They are part of its topology, which has to fit into one message.
// A database may have half, so that one tenant leaves room for the others.
const sharedBytesMax = 4 << 20

// checkRoomInTopology refuses a command that may add to the definitions of a cluster beyond sharedBytesMax.
func checkRoomInTopology(c *shard.Call) error {
	added := 0
	for _, arg := range c.Args {
		added += len(arg) + 1
	}
	return checkRoomFor(c, added)
}

// checkRoomFor is checkRoomInTopology for a command that adds so many bytes.
func checkRoomFor(c *shard.Call, added int) error {
	if !c.Set().Router.Clustered() {
		return nil
	}
	own, others := added, 0
	for _, d := range serverOf(c.Set()).Definitions() {
		bytes := &others
		if d.Database == c.DB.Number {
			bytes = &own
		}
		*bytes += 2*len(d.Name) + 64 + sharedBytesOf(d.Name, d.Words) // the name is also part of its entry's key
		for _, text := range slices.Concat(d.Args, d.Aliases) {
			*bytes += len(text) + 1
		}
	}
	if own > sharedBytesMax/2 || own+others > sharedBytesMax {
		return schema.Errorf("ERR the definitions of a cluster's indexes are limited to %d bytes together, and to half in one database", sharedBytesMax)
	}
	return nil
}

// sharedBytesOf is what the words of a definition count in a topology. Each page is an entry, which every change of the topology goes
// through. So a page counts more than it has, which keeps the entries few.
func sharedBytesOf(name string, words lexicon.Set) int {
	pages, bytes := words.StoredSize()
	return bytes + pages*(3*len(name)+256)
}

const (
	// unlinkBatch is how many documents of FT.DROPINDEX DD are on their way at a time.
	unlinkBatch = 512

	errDeletesInUnit resp.Error = "ERR in a cluster, MULTI cannot delete the documents of an index"
)

// dropIndexInCluster takes FT.DROPINDEX with DD. Without DD the command only changes the topology.
func dropIndexInCluster(s *engine.Session, c *engine.Command, args [][]byte) bool {
	return len(args) == 3 && resp.WordIs(args[2], "DD") && startDeletion(s, c, args)
}

// dropInCluster takes FT.DROP without KEEPDOCS.
func dropInCluster(s *engine.Session, c *engine.Command, args [][]byte) bool {
	return (len(args) == 2 || len(args) == 3 && len(args[2]) == 0) && startDeletion(s, c, args)
}

// startDeletion deletes the documents first, and then drops the index. So after a failure the command can be repeated.
func startDeletion(s *engine.Session, c *engine.Command, args [][]byte) bool {
	by, server, name, user := callerInCluster(s, c), serverOf(s.Engine().Shards), string(args[1]), s.UserName()
	by.gathering.reading = engine.Reading{Level: engine.ReadLinearizable}
	engine.Query(s, c, args, func(w *resp.Writer) error {
		var reports []*report
		err := server.execute(by, name, errNothingToDrop, func(r *run) {
			if !by.mayUse(r.index.Index, users.Read|users.Write) {
				r.fail(errNoPermission)
			}
			r.deadline, r.bytesMax = never, never
			name, reports = r.index.name, r.gather(errand{kind: keysErrand})
		})
		for _, p := range reports {
			for keys := range slices.Chunk(p.texts, unlinkBatch) {
				if err == nil {
					err = unlink(by.gathering.node, engine.Caller{User: user, Database: by.database, Proto: 2}, keys)
				}
			}
		}
		if err != nil {
			return err
		}
		return dropShared(by, name, w)
	})
	return true
}

// unlink has the leaders delete keys, as a client of the user would.
func unlink(cluster engine.Cluster, as engine.Caller, keys []string) error {
	job := engine.Job{Caller: as}
	for _, key := range keys {
		job.Errands = append(job.Errands, engine.Errand{Slot: slot.Of([]byte(key)), Request: resp.AppendCommandString(nil, "UNLINK", key), Commands: 1})
	}
	if err := cluster.Proxy(context.Background(), &job); err != nil {
		return schema.Errorf("TRYAGAIN Some documents may be deleted, and the index is still there: %v", err)
	}
	for _, errand := range job.Errands {
		if reply, _, err := resp.ReadValue(errand.Reply); err != nil || reply.Err() != nil {
			return cmp.Or(err, reply.Err())
		}
	}
	return nil
}

func dropShared(by *caller, name string, w *resp.Writer) error {
	change := &engine.SharedChange{Commands: [][][]byte{{wordDropIndex, []byte(name)}}, Databases: []int{by.database}, FromPrimary: true}
	done := make(chan error, 1)
	by.gathering.node.Share(change, func(err error) { done <- err })
	if err := <-done; err != nil {
		return schema.Errorf("TRYAGAIN The documents are deleted, and the index may still be there: %v", err)
	}
	return w.Raw(change.Replies[0])
}

// A cursor stays on the node that has made it. The upper bits of its number name that node, so that any node finds the cursor.
const (
	cursorBits     = 53 // JavaScript reads these exactly
	cursorNodeBits = 16
	// cursorPatience is how long a node waits for the page of another node's cursor.
	cursorPatience = 30 * time.Second
)

func cursorTagOf(node string) int64 {
	return int64(crc32.ChecksumIEEE([]byte(node))) % (1 << cursorNodeBits)
}

// newCursorID may return 0, or a number in use.
func (s *server) newCursorID() int64 {
	cluster := s.engine.Cluster()
	if cluster == nil {
		return rand.Int64N(1 << cursorBits)
	}
	return cursorTagOf(cluster.Status().Self.ID)<<(cursorBits-cursorNodeBits) | rand.Int64N(1<<(cursorBits-cursorNodeBits))
}

// cursorInCluster takes FT.CURSOR for a cursor that this node lacks.
func cursorInCluster(s *engine.Session, c *engine.Command, args [][]byte) bool {
	id, isNumber := resp.ParseInt(args[3])
	node := s.Engine().Cluster()
	if !isNumber || serverOf(s.Engine().Shards).cursors.has(id) {
		return false
	}
	e := errand{kind: cursorErrand, database: s.DB(), args: schema.Strings(args), user: s.UserName(), proto: s.Proto()}
	engine.Query(s, c, args, func(w *resp.Writer) error {
		ctx, cancel := context.WithTimeout(context.Background(), cursorPatience)
		defer cancel()
		status, failure := node.Status(), error(errNoCursor)
		if status.Topology == nil {
			return failure
		}
		for _, other := range status.Topology.Nodes { // two may have the same tag
			if cursorTagOf(other.ID) != id>>(cursorBits-cursorNodeBits) {
				continue
			}
			var p report
			switch answer, err := node.AskNode(ctx, other.ID, encode(&e)); {
			case err != nil || decode(answer, &p) != nil:
				failure = resp.Error("ERR the node that has the cursor does not answer")
			case len(p.texts) == 1:
				return w.Raw([]byte(p.texts[0]))
			case p.failure != string(errNoCursor):
				return resp.Error(p.failure)
			}
		}
		return failure
	})
	return true
}

func (all *cursors) has(id int64) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byID[id] != nil
}

// answerCursor runs FT.CURSOR for the client of another node.
func (s *server) answerCursor(a *assignment) error {
	var args [][]byte
	for _, arg := range a.args {
		args = append(args, []byte(arg))
	}
	if len(args) < 4 || !resp.WordIs(args[0], "FT.CURSOR") {
		return errMalformed
	}
	c, err := s.engine.Table.Resolve(args)
	if err != nil {
		return err
	}
	by, w := caller{account: s.engine.Accounts.Find(a.user), database: a.database, command: c.Ruled().ID()}, resp.Writer{Proto: a.proto}
	switch {
	case by.account == nil:
		err = errNoCursor
	case c.Name == "READ":
		err = s.readCursor(by, args, &w)
	default:
		err = s.cursors.delete(by, args, &w)
	}
	a.report.texts = []string{string(w.Buf)}
	return err
}
