package snapshot

import (
	"hyperkv/engine"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

// Copy is the dataset of the call's shards, all of whose turns are held, in native blocks
// by shard. Other cuts may be under way. It panics where TryCopy returns an error.
func Copy(c *shard.Call) [][]Block {
	all, err := TryCopy(c)
	if err != nil {
		panic(err)
	}
	return all
}

// TryCopy is Copy for a server with a storage backend, from which a value may be unreadable.
func TryCopy(c *shard.Call) (_ [][]Block, err error) {
	all := make([][]Block, len(c.Shards()))
	client := shard.Client{NoTouch: true}
	var reply resp.Writer
	for i, s := range c.Shards() {
		call := s.Call()
		call.BeginClient(&client, &reply)
		t := newTaker(s, c.Limits(), timeless, &Options{Native: true, Large: largeDefault})
		t.unbounded = true
		for number := 0; number < c.Databases() && err == nil; number++ {
			call.Begin(number, nil)
			err = call.DB.TryEachValue(s, func(e keyspace.Entry, v *shard.Collection) { t.Take(number, e, v) })
		}
		call.EndClient()
		if t.end(); err != nil {
			return nil, err
		}
		all[i] = t.ready
	}
	return all, nil
}

// Replace empties the dataset of the call's shards, all of whose turns are held, and loads
// blocks of so many shards instead. Nothing of it is recorded as an effect. After an
// error the dataset is what could be loaded.
func Replace(c *shard.Call, e *engine.Engine, all [][]Block) error {
	var reply resp.Writer
	c.BeginClient(&shard.Client{}, &reply)
	c.FlushAll(false)
	c.EndClient()
	for i, blocks := range all {
		l := NewLoader(e, i, shard.StoredRouter(len(all), e.Shards.Router.ByPartition()))
		for _, b := range blocks {
			for _, s := range c.Shards() {
				if l.owner != nil && s != l.owner {
					continue
				}
				if _, err := l.load(b.Bytes, s); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
