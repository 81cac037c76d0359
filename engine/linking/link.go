package linking

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	"hyperkv/cluster/sitelink"
	"hyperkv/engine"
	"hyperkv/engine/merging"
	"hyperkv/internal/clock"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// A link is a connection between a desk and one at another site. Who has made it sends a merging.PartitionSet, and is
// answered with those of them that the link is for, or with none and why. The rest are frames of package merging.
type link struct {
	desk *Desk
	conn *sitelink.Conn
	peer *peer
	// level is the feature level that the other end has named. The link ends when that names another.
	level int
	// reach ends when there is to be no link with the site; ctx does a moment later.
	reach context.Context
	ctx   context.Context
	fail  context.CancelCauseFunc
	// uncommittedBytes counts the frames that were taken since the last wait for a commit. Owned by the goroutine that receives.
	uncommittedBytes int
}

var errNotLed = errors.New("none of its addresses has some of the partitions: it is starting or electing, or site_peers lacks a node")

// newLink makes one that ends with its desk and with reach. Its close is to be called.
func (d *Desk) newLink(reach context.Context, conn *sitelink.Conn) (l *link, close func()) {
	l = &link{desk: d, conn: conn, reach: reach, peer: &d.site.peers.all[conn.Site]}
	l.ctx, l.fail = context.WithCancelCause(d.ctx)
	unreached := context.AfterFunc(reach, func() { l.fail(context.Cause(reach)) })
	unclosed := context.AfterFunc(l.ctx, conn.Close)
	return l, func() {
		unreached()
		unclosed()
		l.fail(nil)
		conn.Close()
	}
}

// receiveFirst returns the first frame that is no beat, and the feature level of its sender.
func (s *Site) receiveFirst(conn *sitelink.Conn) (frame []byte, level int, err error) {
	level = levelOf(nil)
	err = s.awaitFrame(conn, func(beat []byte) error {
		level = levelOf(beat)
		return nil
	})
	if err == nil {
		frame, err = s.receiveWith(conn, nil)
	}
	return frame, level, err
}

// awaitFrame takes beats until another frame begins to arrive.
func (s *Site) awaitFrame(conn *sitelink.Conn, hear func(beat []byte) error) error {
	for {
		isBeat, err := conn.AwaitFrame()
		if err != nil || !isBeat {
			return describeEOF(err)
		}
		beat, err := s.receiveWith(conn, nil)
		if err == nil {
			err = hear(beat)
		}
		if err != nil {
			return err
		}
	}
}

// errBelowFloor is the refusal of a site that has named a level. A cluster of 0.6.0 whose level is held names that level. The text must
// fit the 200 bytes that a site shows.
func errBelowFloor(level int) error {
	return fmt.Errorf("it has feature level %d, and %w, or release the hold on its level", level, topology.ErrBelowFloor)
}

var errOutdated = errors.New("it was started on keys that may be outdated, and sends nothing: see its server log")

var errOtherLevel = errors.New("its feature level has changed")

func (l *link) hearBeat(beat []byte) error {
	if l.desk.site.peers.hear(l.conn.Site, beat); levelOf(beat) != l.level {
		return errOtherLevel
	}
	return nil
}

func (s *Site) receiveWith(conn *sitelink.Conn, buffers *sitelink.Buffers) ([]byte, error) {
	frame, _, bytes, err := conn.ReceiveWith(buffers)
	s.peers.all[conn.Site].received.Add(int64(bytes))
	return frame, describeEOF(err)
}

func describeEOF(err error) error {
	if err == io.EOF {
		return errors.New("it has closed the connection")
	}
	return err
}

// send sends what the shard has said, once that is committed. The buffers may be nil.
func (l *link) send(frame []byte, buffers *sitelink.Buffers) error {
	if err := context.Cause(l.reach); err != nil {
		return err
	}
	if err := l.desk.commit(l.ctx); err != nil {
		return err
	}
	bytes, err := l.conn.SendWith(buffers, frame)
	l.peer.sent.Add(int64(bytes))
	return err
}

// fitBuffers bounds the buffers that the connection keeps by the link's share of max_memory, and returns the bound.
func (l *link) fitBuffers(partitions merging.PartitionSet) int {
	bytes := merging.BufferBytes(l.desk.site.engine.MaxMemory(), partitions)
	l.conn.KeepBuffers(bytes)
	return bytes
}

// run has both directions go on until either fails, and says why. hear receives one frame, which has begun to arrive.
func (l *link) run(speak, hear func() error) error {
	var speaking sync.WaitGroup
	speaking.Go(func() { l.fail(speak()) })
	for l.ctx.Err() == nil {
		err := l.desk.site.awaitFrame(l.conn, l.hearBeat)
		if err == nil {
			err = hear()
		}
		if err != nil {
			l.fail(err)
		}
	}
	speaking.Wait()
	return context.Cause(l.ctx)
}

// pull makes a link by which changes of some of the partitions arrive.
func (d *Desk) pull(reach context.Context, conn *sitelink.Conn, wanted merging.PartitionSet) error {
	site := conn.Site
	if err := d.site.peers.noteAnswer(conn); err != nil {
		conn.Close()
		return err
	}
	l, close := d.newLink(reach, conn)
	given, err := l.ask(wanted)
	if err != nil {
		close()
		return err
	}
	d.setLinked(site, given, true)
	d.site.running.Go(func() {
		began := time.Now()
		err := l.takeChanges(given)
		if close(); reach.Err() == nil { // otherwise the operator has ended it
			d.backOff(site, time.Since(began))
		}
		if d.setLinked(site, given, false); d.ctx.Err() == nil {
			d.site.peers.tell(site, err)
		}
	})
	return nil
}

func (l *link) ask(wanted merging.PartitionSet) (given merging.PartitionSet, err error) {
	if _, err := l.conn.Send(wanted[:]); err != nil {
		return given, err
	}
	var answer []byte
	answer, l.level, err = l.desk.site.receiveFirst(l.conn)
	switch why := answer[copy(given[:], answer):]; {
	case err != nil:
	case l.level < topology.LevelFloor:
		err = errBelowFloor(l.level)
	case len(why) > 0:
		err = fmt.Errorf("it says of this site: %.200s", why)
	case given.IsEmpty() || given.And(wanted) != given:
		err = errNotLed
	}
	return given, err
}

// longFrameBytes is from which size on a frame is not taken by an event loop that has the turn.
const longFrameBytes = 256 << 10

func (l *link) takeChanges(partitions merging.PartitionSet) error {
	d := l.desk
	var in *merging.Inlet
	if err := d.do(func(b *merging.Book) { in = b.NewInlet(l.conn.Site, l.level, partitions) }); err != nil {
		return err
	}
	defer func() { _ = d.do(func(*merging.Book) { in.Close() }) }()
	user := laneUser{transfers: &d.site.transfers, lane: d.site.transfers.incoming}
	defer user.end()
	return l.run(func() error { return l.report(in) }, func() error {
		user.follow(in.Transfers())
		if err := user.enter(l.ctx); err != nil {
			return err
		}
		err := l.receiveFrame(in, l.fitBuffers(partitions), user.connBuffers())
		user.leave()
		user.follow(in.Transfers())
		return err
	})
}

// receiveFrame receives and takes the frame that has begun to arrive.
func (l *link) receiveFrame(in *merging.Inlet, keptBytes int, buffers *sitelink.Buffers) error {
	site := l.desk.site
	bytes, err := l.conn.NextBytes()
	if err != nil {
		return describeEOF(err)
	}
	end, err := l.peer.incoming.admit(l.ctx, site.engine.MaxMemory(), bytes-keptBytes)
	if err != nil {
		return err
	}
	defer end()
	frame, err := site.receiveWith(l.conn, buffers)
	if err != nil {
		return err
	}
	return l.takeFrame(in, frame)
}

// uncommittedBytesMax is how far a link runs ahead of its shard's commits. A leader holds uncommitted changes in memory.
const uncommittedBytesMax = 256 << 10

// pace waits until a frame may be taken.
func (l *link) pace(frameBytes int) (err error) {
	if l.uncommittedBytes >= uncommittedBytesMax {
		l.uncommittedBytes, err = 0, l.desk.commit(l.ctx)
	}
	l.uncommittedBytes += frameBytes
	return err
}

// takeFrame checks a frame, fetches the values that it needs, and merges it. The sender cannot know how large those are here, so a frame whose
// values do not fit into memory together is taken in halves.
func (l *link) takeFrame(in *merging.Inlet, frame []byte) error {
	d, set := l.desk, l.desk.shard.Set()
	err := in.Check(frame)
	if err == nil {
		err = l.pace(len(frame))
	}
	if err == nil {
		err = d.site.engine.AwaitWrite(l.reach, engine.PendingWrite{By: engine.WriterSite, Shards: set.Shards[d.shard.Index:][:1], Bytes: len(frame)})
	}
	var needs shard.Needs
	if err == nil && in.MayNeedDisk() {
		err = d.do(func(*merging.Book) { needs = in.Needs(frame) })
	}
	if err != nil {
		return err
	}
	if needs == nil {
		return l.mergeFrame(in, frame)
	}
	first, second := in.Halves(frame)
	lease, tooMuch := set.Fetch(needs, first != nil)
	if tooMuch == nil {
		defer lease.End()
		return l.mergeFrame(in, frame)
	}
	if err := l.takeFrame(in, first); err != nil {
		return err
	}
	return l.takeFrame(in, second)
}

func (l *link) mergeFrame(in *merging.Inlet, frame []byte) (err error) {
	d := l.desk
	var millis int64
	take := func() {
		if d.book == nil {
			err = errEnded
		} else if err = context.Cause(l.reach); err == nil {
			millis, err = in.Take(frame)
		}
	}
	if len(frame) > longFrameBytes {
		d.shard.DoLong(take)
	} else if ended := d.do(func(*merging.Book) { take() }); ended != nil {
		return ended
	}
	if millis > 0 {
		lag := d.site.engine.NowMillis() - millis
		if l.peer.lagMillis.Store(lag); -lag > aheadMillisMax {
			d.site.peers.warnOfClock(l.conn.Site, time.Duration(-lag)*time.Millisecond)
		}
	}
	return err
}

func (l *link) report(in *merging.Inlet) error {
	var frame []byte
	for more := true; more || pause(l.ctx, clock.UntilBeat()); runtime.Gosched() {
		asked := time.Now()
		var refusal, refuses error
		err := l.desk.do(func(*merging.Book) {
			frame, refusal, refuses = frame[:0], in.Refusal(), in.Refuses()
			repeatFairly(time.Since(asked), func() bool {
				frame, more = in.Report(frame)
				return more && len(frame) == 0
			})
		})
		if refuses != nil {
			l.desk.site.peers.noteRefusal(l.conn.Site, refuses)
		}
		if err == nil && len(frame) > 0 {
			err = l.send(frame, nil)
		}
		if err = cmp.Or(err, refusal); err != nil || l.ctx.Err() != nil {
			return err
		}
	}
	return nil
}

// serve answers another site that asks for changes.
func (s *Site) serve(conn *sitelink.Conn) {
	stop := context.AfterFunc(s.ctx, conn.Close)
	var wanted, none merging.PartitionSet
	request, level, err := s.receiveFirst(conn)
	if stop(); err != nil || copy(wanted[:], request) != len(request) {
		return
	}
	addresses, reach, err := s.peers.reach(conn.Site)
	if err == nil && level < topology.LevelFloor {
		err = errBelowFloor(level)
	}
	if err == nil && s.outdated.Load() != nil { // a new site cannot tell, and would pass the keys on
		err = errOutdated
	}
	if err != nil {
		_, _ = conn.Send(append(none[:], err.Error()...))
		return
	}
	leave, err := s.admitCaller(conn, addresses)
	if err != nil {
		s.peers.warnOfDuplicate(conn.Site, conn.RemoteAddr())
		_, _ = conn.Send(append(none[:], err.Error()...))
		return
	}
	defer leave()
	s.peers.noteAdmitted(conn)
	for _, d := range s.desksNow() {
		if given := wanted.And(d.partitions); !given.IsEmpty() {
			l, close := d.newLink(reach, conn)
			defer close()
			l.level = level
			if _, err := conn.Send(given[:]); err == nil {
				l.giveChanges(given)
			}
			return
		}
	}
	_, _ = conn.Send(none[:])
}

func (l *link) giveChanges(partitions merging.PartitionSet) {
	d, woken := l.desk, make(chan struct{}, 1)
	wake := func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	}
	var out *merging.Outlet
	if d.do(func(b *merging.Book) { out = b.NewOutlet(l.conn.Site, l.level, partitions, wake) }) != nil {
		return
	}
	defer func() { _ = d.do(func(*merging.Book) { out.Close() }) }()
	err := l.run(func() error { return l.pump(out, partitions, woken) }, func() error {
		frame, err := d.site.receiveWith(l.conn, nil)
		if err != nil {
			return err
		}
		if ended := d.do(func(*merging.Book) { err = out.Hear(frame) }); ended != nil {
			return ended
		}
		return err
	})
	if errors.Is(err, merging.ErrOutdatedConversion) {
		d.site.refuseAsOutdated(fmt.Errorf("site %d is sent nothing: %w", l.conn.Site, err))
	}
}

// Behind a frame of changes that were not waiting lies a pause, so that they come in batches: gatherEvery, and up to
// gatherTimesMax times that behind long ones, since then CPU time is what is short.
const (
	gatherEvery    = time.Millisecond
	gatherBytes    = 2 << 10
	gatherTimesMax = 8
)

func (l *link) pump(out *merging.Outlet, partitions merging.PartitionSet, woken <-chan struct{}) error {
	var own []byte
	user := laneUser{transfers: &l.desk.site.transfers, lane: l.desk.site.transfers.outgoing}
	defer user.end()
	for more := false; l.ctx.Err() == nil; {
		if !more {
			select {
			case <-woken:
			case <-l.ctx.Done():
			}
		}
		began, frame, keptBytes := time.Now(), &own, l.fitBuffers(partitions)
		err := user.enter(l.ctx)
		if user.buffers != nil {
			frame = &user.buffers.frame
		}
		if err == nil {
			more, err = l.giveFrame(out, frame, keptBytes, user.connBuffers())
		}
		frameBytes := len(*frame)
		if cap(own) > keptBytes {
			own = nil
		}
		if !more || !out.IsInsideKey() {
			user.leave()
			user.follow(out.Transfers())
		}
		switch {
		case err != nil:
			return err
		case more:
			runtime.Gosched()
		case frameBytes > 0:
			time.Sleep(time.Duration(min(1+frameBytes/gatherBytes, gatherTimesMax))*gatherEvery - time.Since(began))
		}
	}
	return nil
}

// giveFrame gathers the next frame in the memory of the last, and sends it unless it is empty. If long frames crowd the way to the
// peer, it only waits for one of those to leave.
func (l *link) giveFrame(out *merging.Outlet, frame *[]byte, keptBytes int, buffers *sitelink.Buffers) (more bool, err error) {
	long, maxMemory := &l.peer.outgoing, l.desk.site.engine.MaxMemory()
	*frame = (*frame)[:0]
	shrunk, end := long.crowded(maxMemory), func() {}
	if shrunk == nil {
		lease, asked := l.desk.shard.Set().Lease(out.Needs()), time.Now()
		ended := l.desk.do(func(*merging.Book) {
			if shrunk = long.crowded(maxMemory); shrunk == nil { // many links may have waited for their turns
				repeatFairly(time.Since(asked), func() bool {
					*frame, more = out.Gather(*frame)
					return more && len(*frame) == 0 && out.Needs() == nil
				})
				end = long.add(len(*frame) - keptBytes)
			}
		})
		if lease.End(); ended != nil {
			return false, ended
		}
	}
	if shrunk != nil {
		return true, awaitClosed(l.ctx, shrunk)
	}
	if len(*frame) > 0 {
		err = l.send(*frame, buffers)
	}
	end()
	return more, err
}
