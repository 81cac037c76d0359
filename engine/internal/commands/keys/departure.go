package keys

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/values"
	"hyperkv/internal/clock"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A key goes to another server while everybody goes on using it here:
//
//	take ──► its value, and a watch on the key       under the shard's turn
//	send ──► RESTORE, and wait for what comes back   without
//	settle ► unchanged: delete it here               under the turn again
//	         changed:   from the beginning, over the value that is there
//	         gone:      delete it there
//
// So it is deleted here only after the other server has said that it has the value that is
// deleted, whatever happens to the connection; and who has deleted it has done so on both.
// Two journeys of one key are one after the other: what one has moved is not gone for the other.

// departures are the keys that are on their way. Safe for concurrent use.
type departures struct {
	mu    sync.Mutex
	ended *sync.Cond
	keys  map[place]struct{} // guarded by mu
}

type place struct {
	database int
	key      string
}

func newDepartures() *departures {
	d := &departures{keys: make(map[place]struct{})}
	d.ended = sync.NewCond(&d.mu)
	return d
}

// begin waits until nobody else moves one of the keys, and takes all of them at once.
func (d *departures) begin(database int, keys [][]byte) (end func()) {
	all := make([]place, len(keys))
	for i, key := range keys {
		all[i] = place{database, string(key)}
	}
	taken := func(p place) bool { _, yes := d.keys[p]; return yes }
	d.mu.Lock()
	defer d.mu.Unlock()
	for slices.ContainsFunc(all, taken) {
		d.ended.Wait()
	}
	for _, p := range all {
		d.keys[p] = struct{}{}
	}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		for _, p := range all {
			delete(d.keys, p)
		}
		d.ended.Broadcast()
	}
}

const (
	errConnecting resp.Error = "IOERR error or timeout connecting to the client"
	errWriting    resp.Error = "IOERR error or timeout writing to target instance"
	errReading    resp.Error = "IOERR error or timeout reading to target instance"
	errEnding     resp.Error = "IOERR the server ends; a key that was sent is still here"
	errRestless   resp.Error = "IOERR timeout: a key was changed again and again while it was sent, and is still here"

	// Keys are sent together until they are so many, or so many bytes.
	togetherKeys  = 100
	togetherBytes = 4 << 20
	// pausePoll is how often to look whether CLIENT PAUSE is over.
	pausePoll = 5 * time.Millisecond
)

// A journey is a MIGRATE under way. Owned by the goroutine that runs it.
type journey struct {
	migration
	engine *engine.Engine
	peers  engine.Peers
	from   int // the database here
	peer   engine.Peer
	ending <-chan struct{} // closed when the server is about to end
	found  int             // keys that were there
	// valkey is set once the other server has refused a hash with field TTLs in Redis' format. From then on, such
	// hashes are sent in Valkey's format.
	valkey bool
	// refusal is the first error of the other server or of the storage backend. What is refused stays here, and the other keys go on.
	refusal error
}

// A parcel is a key on its way.
type parcel struct {
	key, payload []byte
	deadline     int64
	watch        *shard.WatchSet
	redisOnly    bool // the payload is a hash with field TTLs in Redis' format
}

// forget ends the watch.
func (p *parcel) forget() {
	if p.watch != nil {
		p.watch.Drop()
		p.watch = nil
	}
}

// run moves the keys.
func (j *journey) run(ending <-chan struct{}) (err error) {
	j.ending = ending
	if !j.copies {
		defer j.engine.State(familyName).(*departures).begin(j.from, j.keys)()
	}
	defer func() {
		if j.peer != nil {
			j.peer.Done(err == nil)
		}
		if j.refusal != nil {
			err = j.refusal // it came first
		}
	}()
	for rest := j.keys; len(rest) > 0; {
		var together []*parcel
		for size := 0; len(rest) > 0 && len(together) < togetherKeys && size < togetherBytes; rest = rest[1:] {
			if p := j.take(rest[0]); p != nil {
				together = append(together, p)
				size += len(p.payload)
			}
		}
		j.found += len(together)
		if len(together) == 0 {
			continue
		}
		if j.peer == nil {
			if err := j.connect(); err != nil {
				return err
			}
		}
		if err := j.deliver(together); err != nil {
			return err
		}
	}
	return nil
}

// connect finds a connection that answers, and selects the database there. Only then are keys
// sent, so that none ends up where it does not belong.
func (j *journey) connect() error {
	for {
		peer, known, err := j.peers.Dial(j.host, j.port, j.identity(), j.patience)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return errWriting // Redis 8 and Valkey notice a closed port at their first write, and clients compare the text
		} else if err != nil {
			return errConnecting
		}
		greeting := [][][]byte{{[]byte("SELECT"), fmt.Append(nil, j.database)}}
		if j.login != nil && !known {
			greeting = slices.Insert(greeting, 0, append([][]byte{[]byte("AUTH")}, j.login...))
		}
		err = j.greet(peer, greeting)
		if err == nil {
			j.peer = peer
			return nil
		}
		peer.Done(false)
		if refused, yes := err.(refusedError); yes {
			return refused.error
		}
		if !known {
			return err
		}
	}
}

// refusedError is an error that the other server has answered.
type refusedError struct{ error }

func (j *journey) greet(peer engine.Peer, commands [][][]byte) error {
	for _, command := range commands {
		if peer.Send(command...) != nil {
			return errWriting
		}
	}
	var refused error
	for range commands {
		line, err := peer.Receive()
		if err != nil {
			return errReading
		}
		if line[0] == '-' && refused == nil {
			refused = refusedError{targetError(line)}
		}
	}
	return refused
}

// take reads a key, and watches it unless it is to stay. nil means that it is not there.
func (j *journey) take(key []byte) (p *parcel) {
	client := shard.Client{Watch: new(shard.WatchSet)}
	j.onShard(key, true, &client, func(c *shard.Call) error {
		e := c.DB.Lookup(key)
		if !e.Exists() {
			return nil
		}
		payload, ok := j.pack(c, key)
		if !ok {
			return nil
		}
		p = &parcel{key: key, payload: payload, deadline: e.Deadline()}
		p.redisOnly = rdb.Type(payload[0]) == rdb.TypeHashMetadata
		if !j.copies {
			client.Watch.Ask(c.Shards()[0])
			c.DB.Watch(key)
			p.watch = client.Watch
		}
		return nil
	})
	return p
}

// pack is the value of a key as RESTORE takes it. When members of a set expire only a HyperKV
// understands; another server refuses such a set, which is better than to keep them for ever.
func (j *journey) pack(c *shard.Call, key []byte) (payload []byte, ok bool) {
	e := c.DB.Peek(key)
	w := rdb.NewWriter(nil, dumpVersion)
	w.Own()
	w.KeepAnnexes()
	if j.valkey {
		w.Fields(rdb.TypeHashValkey)
	}
	if !e.Exists() || !values.Write(w, e, c.DB.OpenCollection(key, e), c.Limits(), c.Now, false) {
		return nil, false
	}
	return w.Payload(), true
}

// onShard runs f as the command DEL key, which is what is recorded if it changes something. If the storage backend
// cannot give f the value, the key stays here, and that is the journey's refusal.
func (j *journey) onShard(key []byte, long bool, client *shard.Client, f shard.Handler) {
	set := j.engine.Shards
	s := set.Of(key, shard.Hash(key))
	do := s.Do
	if long {
		do = s.DoLong
	}
	do(func() {
		var w resp.Writer
		c := s.Call()
		c.BeginClient(client, &w)
		c.Begin(j.from, [][]byte{wordDel, key})
		c.Part = true // MIGRATE is what is counted
		c.Execute(f, clock.TakeStamp())
		if text, failed := bytes.CutPrefix(w.Buf, []byte("-")); failed && j.refusal == nil {
			j.refusal = resp.Error(bytes.TrimSpace(text))
		}
		c.EndClient()
		s.Publish()
	})
}

var (
	wordDel = []byte("DEL")
)

// deliver sends some keys together and settles each as its answer comes.
func (j *journey) deliver(together []*parcel) error {
	defer func() {
		for _, p := range together {
			p.forget()
		}
	}()
	var sent, restless, again []*parcel
	for _, p := range together {
		ok, err := j.send(p, j.replaces)
		if err != nil {
			return err
		}
		if ok {
			sent = append(sent, p)
		}
	}
	for _, p := range sent {
		accepted, retry, err := j.restored(p)
		if err != nil {
			return err
		}
		if retry {
			again = append(again, p)
		}
		if !accepted || j.copies {
			continue
		}
		moved, err := j.settle(p)
		if err != nil && j.refusal == nil {
			j.refusal = err
		}
		if err == nil && !moved {
			restless = append(restless, p)
		}
	}
	for _, p := range restless {
		if err := j.follow(p.key); err != nil {
			return err
		}
	}
	return j.redeliver(again)
}

// redeliver reads keys again whose format was refused, and sends them in Valkey's format.
func (j *journey) redeliver(refused []*parcel) error {
	var together []*parcel
	for _, old := range refused {
		old.forget()
		if p := j.take(old.key); p != nil {
			together = append(together, p)
		}
	}
	if len(together) == 0 {
		return nil
	}
	return j.deliver(together)
}

// send sends a key with what is left of its time, unless that is over.
func (j *journey) send(p *parcel, replace bool) (sent bool, err error) {
	left := int64(0)
	if p.deadline != 0 {
		if left = p.deadline - j.engine.NowMillis(); left <= 0 {
			return false, nil
		}
	}
	command := [][]byte{wordRestore, p.key, fmt.Append(nil, left), p.payload}
	if replace {
		command = append(command, wordReplace)
	}
	if j.peer.Send(command...) != nil {
		return false, errWriting
	}
	p.payload = nil
	return true, nil
}

// accepted reads an answer. An error there is told at the end, the first of them.
func (j *journey) accepted() (bool, error) {
	line, err := j.peer.Receive()
	if err != nil {
		return false, errReading
	}
	return j.isAccepted(line), nil
}

func (j *journey) isAccepted(reply []byte) bool {
	if reply[0] == '-' && j.refusal == nil {
		j.refusal = targetError(reply)
	}
	return reply[0] != '-'
}

// restored is accepted for the RESTORE of a parcel. retry reports that the other server may take the key in Valkey's
// format. Trying needs no right beyond RESTORE, as asking for the server's name would. Valkey's error depends on its
// setting rdb-version-check.
func (j *journey) restored(p *parcel) (accepted, retry bool, err error) {
	line, err := j.peer.Receive()
	if err != nil {
		return false, false, errReading
	}
	if refusal := resp.Error(line[1:]); p.redisOnly && (refusal == resp.ErrBadDumpPayload || refusal == errDataFormat) {
		j.valkey = true
		return false, true, nil
	}
	return j.isAccepted(line), false, nil
}

// settle deletes a key here that is there now, if it is still the same.
func (j *journey) settle(p *parcel) (moved bool, err error) {
	defer p.forget()
	for {
		paused := false
		j.onShard(p.key, false, &shard.Client{}, func(c *shard.Call) error {
			if paused, err = j.engine.RefusesChange(); paused || err != nil {
				return nil
			}
			e := c.DB.Peek(p.key)
			if !e.Exists() {
				// Its time was up, there as well; or somebody has deleted it.
				moved = p.deadline != 0 && p.deadline <= c.Now
				return nil
			}
			if p.watch.Dirty() {
				return nil
			}
			c.DB.Delete(p.key, e)
			c.Event(shard.EventGeneric, "del", p.key)
			moved = true
			return nil
		})
		if !paused {
			return moved, err
		}
		select {
		case <-j.ending:
			return false, errEnding
		case <-time.After(pausePoll):
		}
	}
}

// follow sends a key again that was changed while it was on its way, until it rests for as long
// as that takes; or takes it away there, if it is gone here.
func (j *journey) follow(key []byte) error {
	for begun := time.Now(); ; {
		p := j.take(key)
		sent := false
		if p != nil {
			var err error
			if sent, err = j.send(p, true); err != nil || !sent {
				p.forget()
			}
			if err != nil {
				return err
			}
		}
		if !sent {
			if j.peer.Send(wordDel, key) != nil {
				return errWriting
			}
			_, err := j.accepted()
			return err
		}
		accepted, retry, err := j.restored(p)
		if retry {
			p.forget()
			continue
		}
		if err != nil || !accepted {
			p.forget()
			return err
		}
		moved, err := j.settle(p)
		if err != nil && j.refusal == nil {
			j.refusal = err
		}
		if moved || err != nil {
			return nil
		}
		if time.Since(begun) >= j.patience {
			if j.refusal == nil {
				j.refusal = errRestless
			}
			return nil
		}
	}
}
