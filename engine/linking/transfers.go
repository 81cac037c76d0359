package linking

import (
	"context"
	"sync"

	"hyperkv/cluster/sitelink"
	"hyperkv/engine"
	"hyperkv/internal/accounts"
)

// transfers keeps the transfers of whole partitions, and long backlogs that arrive, within max_memory at a site with a storage backend.
// Safe for concurrent use.
//
// A frame may be as long as accounts.AtomicMessage or one value, and has several copies on its way between the backend and the socket. So:
//
//  1. The links that transfer take turns at one lane for each direction, and use the lane's buffers. A site then has one such frame
//     on its way out and one on its way in, however many shards and peers it has. A sender keeps its lane for all pieces of one value.
//  2. Those buffers, and the buffers of the log and the backend, grow faster than the process is measured. So while any link
//     transfers, values are demoted to keep a reserve free.
//
// The lanes cannot deadlock. A link enters the incoming lane only when its frame has begun to arrive, and waits there only for the rest
// of that frame and for its own site. A link in the outgoing lane waits only for the incoming lane of a peer.
type transfers struct {
	engine             *engine.Engine
	outgoing, incoming lane

	mu      sync.Mutex // guards what follows
	links   int        // that transfer
	release func()     // ends the reserve
}

// reserveFor is the reserve under a limit: a quarter for the buffers that grow with the limit, and up to a half for the buffers that
// the process and each shard have under any limit.
func reserveFor(maxMemory int64, shards int) int64 {
	return accounts.CatchUp.Of(maxMemory) + min(accounts.CountedBuffers.Of(maxMemory), processReserveBytes+int64(shards)*shardReserveBytes)
}

const processReserveBytes, shardReserveBytes = 20 << 20, 2 << 20

// A lane holds its buffers while no link is in the lane.
type lane chan *laneBuffers

type laneBuffers struct {
	frame []byte
	conn  sitelink.Buffers
}

func (t *transfers) begin(e *engine.Engine) {
	t.engine, t.outgoing, t.incoming = e, make(lane, 1), make(lane, 1)
	t.outgoing <- new(laneBuffers)
	t.incoming <- new(laneBuffers)
}

// count adds or removes a link that transfers.
func (t *transfers) count(links int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.links == 0 {
		set := t.engine.Shards
		t.release = set.HoldRoom(reserveFor(t.engine.MaxMemory(), len(set.Shards)))
	}
	if t.links += links; t.links == 0 {
		t.release()
		for _, l := range []lane{t.outgoing, t.incoming} {
			<-l // only a link that counts is in a lane
			l <- new(laneBuffers)
		}
	}
}

// A laneUser is one link's part in transfers. Owned by one goroutine, which calls end at last.
type laneUser struct {
	transfers *transfers
	lane      lane
	counts    bool
	// buffers are nil unless the link is in the lane.
	buffers *laneBuffers
}

// follow is told between frames whether the link transfers.
func (u *laneUser) follow(transferring bool) {
	set := u.transfers.engine.Shards
	switch counts := transferring && set.Backend() != nil && set.Evicts(); {
	case counts && !u.counts:
		u.transfers.count(1)
		u.counts = true
	case !counts && u.counts:
		u.transfers.count(-1)
		u.counts = false
	}
}

// enter waits for the lane if the link transfers.
func (u *laneUser) enter(ctx context.Context) error {
	if !u.counts || u.buffers != nil {
		return nil
	}
	select {
	case u.buffers = <-u.lane:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// leave gives the lane to the next link, if this link is in it.
func (u *laneUser) leave() {
	if u.buffers != nil {
		u.lane <- u.buffers
		u.buffers = nil
	}
}

func (u *laneUser) end() {
	u.leave()
	u.follow(false)
}

// connBuffers are those of the lane, nil outside the lane.
func (u *laneUser) connBuffers() *sitelink.Buffers {
	if u.buffers == nil {
		return nil
	}
	return &u.buffers.conn
}
