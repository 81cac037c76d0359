package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"hyperkv/engine"
	"hyperkv/engine/internal/datatype"
	"hyperkv/engine/internal/keyless"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A Loader gives back what one shard has taken. It belongs to one goroutine; several
// may work at once. Nothing of what it does is recorded as an effect.
type Loader struct {
	e         *engine.Engine
	owner     *shard.Shard // whose the keys are; nil if there were other shards then
	index     int          // of the shard that has taken them
	router    shard.Router // of then
	databases int
	expected  int // keys of a shard in the end; 0: unknown

	client   shard.Client
	reply    resp.Writer
	build    datatype.Builder
	args     [2][]byte
	database int // of the last key under this turn
}

// NewLoader makes a Loader for what a shard has taken under a router.
func NewLoader(e *engine.Engine, index int, router shard.Router) *Loader {
	l := &Loader{e: e, client: shard.Client{Primary: true, Loads: true, Exact: true}, index: index, router: router, databases: int(e.Params.Int("databases"))}
	if e.Shards.Router.Like(router) {
		l.owner = e.Shards.Shards[index]
	}
	return l
}

// Expect says that each shard will have about so many keys in the end. The order of a
// snapshot is that of its hashes, which is not the order for which an index is made that
// grows (keyspace.DB.Expect).
func (l *Loader) Expect(keys int) { l.expected = keys }

// Load loads a block of so many keys. After an error some of it may be there. A *BlockError
// says that it is not a block that was taken.
func (l *Loader) Load(block []byte, keys int) (err error) {
	l.e.AwaitLoad()
	defer l.excuseIndexBacklogs()
	there := 0
	if l.owner != nil {
		l.owner.Do(func() { there, err = l.load(block, l.owner) })
	} else {
		for _, s := range l.e.Shards.Shards {
			s.Do(func() { there, err = l.load(block, s) })
			if err != nil {
				break
			}
		}
	}
	if err != nil {
		return err
	}
	return counted(there, keys)
}

// body reads a block, and gives the engine what is no key.
func (l *Loader) body(block *rdb.Reader) *rdb.Body {
	body := &rdb.Body{Reader: block}
	keyless.Load(body, l.e)
	return body
}

// load loads those keys of a block that are the shard's, and says how many there are in it.
// The shard's turn is held.
func (l *Loader) load(block []byte, s *shard.Shard) (keys int, err error) {
	if !shard.AffordsBytes(2 * len(block)) {
		return 0, resp.ErrNoMemory
	}
	c := l.begin(s)
	defer c.EndClient()
	return each(l.body(rdb.NewBytesReader(block)), func(body *rdb.Body, key *rdb.Key) error { return l.loadKey(body, key, s) })
}

// begin needs the shard's turn. EndClient of the call has to follow.
func (l *Loader) begin(s *shard.Shard) *shard.Call {
	l.build.Call, l.database = s.Call(), -1
	l.build.Call.BeginClient(&l.client, &l.reply)
	return l.build.Call
}

// loadKey reads a value, and loads it if the key is the shard's.
func (l *Loader) loadKey(body *rdb.Body, key *rdb.Key, s *shard.Shard) error {
	c, ofLedger, hash := l.build.Call, key.Database >= shard.LedgerFirst, shard.Hash(key.Name)
	if err := l.vet(key, hash); err != nil {
		return err
	}
	if l.e.DiscardsLedger(key.Database) || l.owner == nil && l.e.Shards.Of(key.Name, hash) != s {
		return wrong(key, body.Value(key.Type, rdb.Nothing{}))
	}
	l.args[1] = key.Name
	c.Begin(key.Database, l.args[:])
	c.FirstKey, c.FirstHash = 1, hash
	if key.Database != l.database && !ofLedger {
		l.database = key.Database
		c.DB.Expect(s, l.expected)
	}
	l.build.Key, l.build.Deadline = key.Name, key.Deadline
	err := l.build.Build(body.Reader, key.Type)
	c.DB.SetUsage(key.Name, key.Idle, key.Frequency)
	return wrong(key, err)
}

func (l *Loader) excuseIndexBacklogs() {
	if set := l.e.Shards; l.owner != nil {
		set.ExcuseIndexBacklogs(l.owner)
	} else {
		set.ExcuseIndexBacklogs(set.Shards...)
	}
}

// LoadFrom is Load for a block of so many bytes that is not in memory. It reads under the turn, so the block should be in a file.
func (l *Loader) LoadFrom(ctx context.Context, block io.Reader, bytes int64, keys int) error {
	defer l.excuseIndexBacklogs()
	if l.e.AwaitLoad(); !shard.AffordsBytes(2 * int(bytes)) {
		return resp.ErrNoMemory
	}
	there, err := each(l.body(rdb.NewBodyReader(cancellable{ctx, block})), func(body *rdb.Body, key *rdb.Key) (err error) {
		s := l.owner
		if s == nil {
			s = l.e.Shards.Of(key.Name, shard.Hash(key.Name))
		}
		s.Do(func() {
			defer l.begin(s).EndClient()
			err = l.loadKey(body, key, s)
		})
		return err
	})
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return counted(there, keys)
}

// LoadLong is Load for a block of so many bytes that is read in parts, where the engine's lists and streams may outgrow memory.
// Those need not fit into memory.
func (l *Loader) LoadLong(ctx context.Context, block io.Reader, bytes int64, keys int) error {
	there, err := each(l.body(rdb.NewBodyReader(cancellable{ctx, block})), func(body *rdb.Body, key *rdb.Key) error {
		hash := shard.Hash(key.Name)
		if err := l.vet(key, hash); err != nil {
			return err
		}
		if key.Database >= shard.LedgerFirst { // which such shards do not keep
			return wrong(key, body.Value(key.Type, rdb.Nothing{}))
		}
		if kind := key.Type.Kind(); kind != rdb.List && kind != rdb.Stream && !shard.AffordsBytes(2*int(bytes)) {
			return resp.ErrNoMemory
		}
		to := datatype.Target{Key: *key, Shard: l.e.Shards.Of(key.Name, hash), Client: &l.client, AwaitLoad: l.e.AwaitLoad}
		err := l.build.BuildInSteps(body.Reader, to, func(*shard.Call) error { return nil }, func(c *shard.Call) {
			c.DB.SetUsage(key.Name, key.Idle, key.Frequency)
		})
		if errors.Is(err, datatype.ErrStorage) {
			return fmt.Errorf("the key %.64q: %w", key.Name, err)
		}
		return wrong(key, err)
	})
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return counted(there, keys)
}

// cancellable is a reader that ends with a context.
type cancellable struct {
	ctx context.Context
	io.Reader
}

func (r cancellable) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}

// vet returns an error if a key cannot be one of the block, or of this server.
func (l *Loader) vet(key *rdb.Key, hash uint64) error {
	if key.Database >= l.databases && key.Database < shard.LedgerFirst {
		return fmt.Errorf("a key in database %d, and there are %d", key.Database, l.databases)
	}
	if !l.belongs(key.Name, hash) {
		return strange(key, l.index)
	}
	return nil
}

// belongs says that the shard can have taken a key. Where slots move between shards, it can have had any.
func (l *Loader) belongs(key []byte, hash uint64) bool {
	router := l.e.Shards.Router
	if !router.Clustered() {
		router = l.router
	}
	return router.Partitioned() || router.IndexOf(key, hash) == l.index
}
