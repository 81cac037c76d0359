package replicated

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/backoff"
	"hyperkv/resp"
	"hyperkv/shard"
)

// The node of a client has a query of search run beside all documents. Package engine/internal/commands/search makes the errands, runs
// them and merges the answers. This file says where they run, and whether an answer counts:
//
//  1. The client's node sends one errand to each node that leads groups with slots. The errand names those groups, and the count
//     of handovers in the sender's topology. For a client that accepts stale reads, the sender's own followers take part.
//  2. The receiver notes the tenures of the groups, and refuses under another count or with sealed slots, as for a page of SCAN.
//     It enters no tenure, so a query delays no election and no move.
//  3. It runs the errand, and gives up once one of the tenures has ended, or the sender says that it waits no more.
//  4. If all tenures have lasted, it takes a ticket in each, and answers when the tickets are kept.
//  5. After a refusal, a failure, or a change of a leader, the sender begins again with step 1.
//
// An answer is one byte, followed by the search's answer unless that was sent ahead as a message of its own.
const (
	answerInline = iota
	answerSentAhead

	// inlineBytesMax is the longest answer that shares a connection with heartbeats. A message of its own may have any length.
	inlineBytesMax = 128 << 10
	// errandsMax bounds a node's errands at other nodes; further ones wait. Each occupies one of the handlers that a connection
	// also needs for Raft.
	errandsMax = 256
	// leaderCheckEvery is how often a sender that waits looks whether the receivers still lead.
	leaderCheckEvery = 20 * time.Millisecond
	// gatherPatience is for how long a query begins again, counted from its first failure.
	gatherPatience = 10 * time.Second
	// gatherPauseMax bounds the pause between two attempts, which doubles: each attempt costs the healthy nodes a whole errand.
	gatherPauseMax = 200 * time.Millisecond
)

// errands is the state of that. Safe for concurrent use.
type errands struct {
	underWay chan struct{} // has a token for each errand at another node
	awaited  sync.Map      // by the number of an errand, a chan []byte for an answer that is sent ahead
	running  sync.Map      // by the number of another node's errand, its context.CancelFunc
}

// An errandHeader is the first line of an errand.
type errandHeader struct {
	Number    uint64         `json:"number,string"`
	Groups    []int          `json:"groups,omitempty"`
	Handovers uint64         `json:"handovers,omitempty"`
	Reading   engine.Reading `json:"reading"`
	// IsOnly reports whether no other node takes part.
	IsOnly bool `json:"only,omitempty"`
}

// An errandRunner is the catalog of search.
type errandRunner interface {
	RunErrand(errand []byte, shards []*shard.Shard, isOnly bool, isGivenUp func() bool) (answer []byte)
}

var (
	errOtherTenure  = errors.New("a shard has changed its leader or its slots")
	errElectionRuns = errors.New("a leader is being elected")
)

func (d *Dataset) answerErrands() {
	d.errands.underWay = make(chan struct{}, errandsMax)
	d.node.Handle("search", d.answerErrand)
	d.node.Handle("search answer", d.takeAnswerAhead)
	d.node.Handle("search end", d.endErrand)
}

// Gather has an errand of search run on all slots, and returns one answer for each node that has taken part. An error is a reply.
func (d *Dataset) Gather(ctx context.Context, reading engine.Reading, errand []byte) (answers [][]byte, err error) {
	var giveUpAt time.Time
	for pauses := (backoff.Backoff{Min: pollEvery, Max: gatherPauseMax}); ; {
		answers, err = d.gatherOnce(ctx, reading, errand)
		if _, isReply := err.(resp.Error); err == nil || isReply {
			return answers, err
		}
		if giveUpAt.IsZero() {
			giveUpAt = time.Now().Add(gatherPatience)
		}
		switch goesOn := time.Now().Before(giveUpAt) && d.ctx.Err() == nil && node.Pause(ctx, pauses.Next(0), nil); {
		case goesOn:
		case err == errElectionRuns:
			return nil, resp.ErrClusterDown
		default:
			return nil, resp.Error("TRYAGAIN The query has not reached all shards: " + err.Error())
		}
	}
}

func (d *Dataset) gatherOnce(ctx context.Context, reading engine.Reading, errand []byte) ([][]byte, error) {
	t := d.topology.Load()
	if t == nil {
		return nil, resp.ErrClusterDown
	}
	groups, followed := map[string][]int{}, map[int]bool{}
	for number := range t.Meta() {
		if len(t.SlotsOf(number)) == 0 {
			continue
		}
		id := d.node.ID()
		if tenure := d.engine.Tenure(number); tenure != nil && tenure.Lead == nil && acceptsFollower(reading, tenure) {
			followed[number] = true
		} else if leader, _, err := d.Leader(number); leader != nil {
			id = leader.ID
		} else {
			return nil, cmp.Or(err, errElectionRuns)
		}
		groups[id] = append(groups[id], number)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer context.AfterFunc(d.ctx, func() { fail(errSharingStopped) })()
	arrived := make(chan []byte, len(groups))
	for id, some := range groups {
		header := errandHeader{Groups: some, Handovers: t.Handovers, Reading: reading, IsOnly: len(groups) == 1}
		if id != d.node.ID() {
			header.Reading = engine.Reading{Level: min(reading.Level, engine.ReadLeader)}
		}
		go func() {
			answer, err := d.sendErrand(ctx, id, header, errand)
			if err != nil {
				fail(err)
			}
			arrived <- answer
		}()
	}
	check := time.NewTicker(leaderCheckEvery)
	defer check.Stop()
	var answers [][]byte
	for len(answers) < len(groups) { // also after a failure: the engine must not be closed under this node's own errand
		select {
		case answer := <-arrived:
			answers = append(answers, answer)
		case <-check.C:
			if !d.stillLead(groups, followed) {
				fail(errElectionRuns)
			}
		}
	}
	return answers, context.Cause(ctx)
}

func acceptsFollower(reading engine.Reading, t *engine.Tenure) bool {
	return (reading.Followers || reading.Level == engine.ReadStale) && t.Fresh(reading.Staleness)
}

// stillLead reports whether some nodes lead their groups, apart from those that this node reads as a follower. They may while
// no other leader is known, which is also so for a moment after each change of the topology.
func (d *Dataset) stillLead(groups map[string][]int, followed map[int]bool) bool {
	for id, some := range groups {
		for _, number := range some {
			if leader, _, err := d.Leader(number); !followed[number] && (err != nil || leader != nil && leader.ID != id) {
				return false
			}
		}
	}
	return true
}

// AskNode has one node run an errand of search that needs no shard.
func (d *Dataset) AskNode(ctx context.Context, id string, errand []byte) (answer []byte, err error) {
	return d.sendErrand(ctx, id, errandHeader{}, errand)
}

func (d *Dataset) sendErrand(ctx context.Context, id string, header errandHeader, errand []byte) ([]byte, error) {
	if id == d.node.ID() {
		return d.runErrand(ctx, header, errand)
	}
	select {
	case d.errands.underWay <- struct{}{}:
		defer func() { <-d.errands.underWay }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	header.Number = rand.Uint64()
	ahead := make(chan []byte, 1)
	d.errands.awaited.Store(header.Number, ahead)
	defer d.errands.awaited.Delete(header.Number)
	line, _ := json.Marshal(header) // numbers cannot fail
	switch answer, err := d.node.Call(ctx, id, "search", append(append(line, '\n'), errand...)); {
	case err != nil:
		if ctx.Err() != nil {
			go d.recallErrand(id, header.Number)
		}
		return nil, err
	case len(answer) > 0 && answer[0] == answerInline:
		return answer[1:], nil
	case len(ahead) > 0:
		return <-ahead, nil
	}
	return nil, errMalformed
}

func (d *Dataset) answerErrand(ctx context.Context, from string, message []byte) ([]byte, error) {
	var header errandHeader
	line, errand, _ := bytes.Cut(message, []byte("\n"))
	if json.Unmarshal(line, &header) != nil || int(header.Reading.Level) >= len(readLevels) {
		return nil, errMalformed
	}
	ctx, end := context.WithCancel(ctx)
	defer end()
	d.errands.running.Store(header.Number, end)
	defer d.errands.running.Delete(header.Number)
	answer, err := d.runErrand(ctx, header, errand)
	if err != nil || len(answer) <= inlineBytesMax {
		return append([]byte{answerInline}, answer...), err
	}
	ctx, cancel := context.WithTimeout(ctx, stepPatience)
	defer cancel()
	_, err = d.node.Call(ctx, from, "search answer", binary.LittleEndian.AppendUint64(answer, header.Number))
	return []byte{answerSentAhead}, err
}

// recallErrand tries once. An errand that is not reached ends with its query's time.
func (d *Dataset) recallErrand(id string, number uint64) {
	ctx, cancel := context.WithTimeout(d.ctx, gatherPatience)
	defer cancel()
	_, _ = d.node.Call(ctx, id, "search end", binary.LittleEndian.AppendUint64(nil, number))
}

func (d *Dataset) endErrand(_ context.Context, _ string, message []byte) ([]byte, error) {
	if len(message) != 8 {
		return nil, errMalformed
	}
	if end, isRunning := d.errands.running.Load(binary.LittleEndian.Uint64(message)); isRunning {
		end.(context.CancelFunc)()
	}
	return nil, nil
}

// takeAnswerAhead takes an answer, behind which stands the number of its errand.
func (d *Dataset) takeAnswerAhead(_ context.Context, _ string, message []byte) ([]byte, error) {
	end := len(message) - 8
	if end < 0 {
		return nil, errMalformed
	}
	if ahead, isAwaited := d.errands.awaited.LoadAndDelete(binary.LittleEndian.Uint64(message[end:])); isAwaited {
		ahead.(chan []byte) <- message[:end]
	}
	return nil, nil
}

// runErrand is steps 2 to 4.
func (d *Dataset) runErrand(ctx context.Context, header errandHeader, errand []byte) ([]byte, error) {
	runner, hasSearch := indexes.Of(d.engine.Shards).(errandRunner)
	if !hasSearch {
		return nil, errors.ErrUnsupported
	}
	tenures, err := d.tenuresFor(header)
	if err != nil {
		return nil, err
	}
	var shards []*shard.Shard
	for _, t := range tenures {
		shards = append(shards, t.Shards...)
	}
	isGivenUp := func() bool {
		for _, t := range tenures {
			if d.engine.Tenure(t.Group) != t {
				return true
			}
		}
		return ctx.Err() != nil || d.ctx.Err() != nil
	}
	answer := runner.RunErrand(errand, shards, header.IsOnly, isGivenUp)
	tickets := make([]engine.Ticket, len(tenures))
	for i, t := range tenures {
		if t.Lead != nil {
			tickets[i] = t.Lead.Ticket(header.Reading.Level)
		}
	}
	if isGivenUp() {
		return nil, errOtherTenure
	}
	for i, t := range tenures {
		if l, leads := t.Lead.(*lead); leads {
			if err := l.awaitTicket(ctx, tickets[i]); err != nil {
				return nil, fmt.Errorf("group %d: %w", t.Group, err)
			}
		}
	}
	return answer, nil
}

// tenuresFor is step 2.
func (d *Dataset) tenuresFor(header errandHeader) (tenures []*engine.Tenure, err error) {
	for i, number := range header.Groups {
		if number < 0 || number >= d.shards || i > 0 && number <= header.Groups[i-1] {
			return nil, errMalformed
		}
		t, layout := d.engine.Tenure(number), d.engine.Shards.Router.Layout() // in this order: a new layout ends the tenures that it concerns
		switch {
		case t == nil || t.Lead == nil && !acceptsFollower(header.Reading, t):
			return nil, fmt.Errorf("group %d: %w", number, group.ErrNotLeader)
		case layout.Handovers != header.Handovers || t.Sealed != nil && layout.GroupOf(t.Sealed.First) == number:
			return nil, errors.New("slots are being moved")
		}
		tenures = append(tenures, t)
	}
	return tenures, nil
}
