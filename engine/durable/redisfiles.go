package durable

import (
	"context"
	"fmt"
	"time"

	"hyperkv/engine/internal/redisload"
	"hyperkv/engine/tiering"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/redisfiles"
	"hyperkv/shard"
)

// findRedisFiles notes whether the start is to load the files of a Redis.
func (d *Data) findRedisFiles() (err error) {
	if d.redis, err = redisfiles.Find(d.o.Config); err != nil {
		return redisfiles.Explain(err)
	}
	d.ignoredRedis = redisfiles.FindIgnored(d.o.Config)
	if d.claim.Taken() {
		return redisfiles.Admit(d.o.Config, redisfiles.HasOwnData(d.o.Config.DataDir), d.log)
	}
	return nil
}

// warnOfIgnoredRedisFiles is for an operator who has copied older files in, or files with other names than the settings say.
func (d *Data) warnOfIgnoredRedisFiles() {
	if d.ignoredRedis.Path == "" {
		return
	}
	var keys uint64
	d.engine.Shards.NewExclusive().Run(false, func(c *shard.Call) { keys = c.KeyCount() })
	if keys == 0 || d.ignoredRedis.Newer {
		d.log.Warn(`Redis' files are ignored because HyperKV has used this directory before: "hyperkv import" loads them`,
			"file", d.ignoredRedis.Path, "newer_than_own_data", d.ignoredRedis.Newer, "own_keys", keys)
	}
}

// loadRedisFiles takes the place of recover. The manifest of the first snapshot, or the name of the backend, makes the
// directory one with data of HyperKV. So the journal begins only afterwards, and a start after a kill loads everything anew.
func (d *Data) loadRedisFiles(ctx context.Context) error {
	e := d.engine
	d.backend.Start()
	over := d.report(time.Now())
	err := redisload.Load(ctx, e, redisload.Options{Source: d.redis, Params: e.Params, Log: d.log, Progress: d.countLoaded})
	if over(); err != nil {
		return err
	}
	if limit := e.Params.Int("maxmemory"); limit > 0 && !d.checkpointed() && e.Shards.Used() > limit {
		d.log.Warn("the data of the Redis is larger than max_memory: keys will be evicted or writes refused, as eviction_policy says",
			"used_bytes", e.Shards.Used(), "max_memory", limit)
	}
	logged := e.Params.Bool("appendonly")
	if !logged && !d.checkpointed() && !e.SavesAtEnd() {
		d.log.Warn("persistence is off, so each start loads Redis' files again, and deleted keys will return: remove the files, or set "+
			redisfiles.Setting+" to no", "file", d.redis.Path)
		return nil
	}
	b, err := d.saveFirstBasis(ctx)
	if err != nil {
		return redisfiles.Explain(fmt.Errorf("save it in the format of HyperKV: %w", err))
	}
	d.log.Info("the data of the Redis is saved in the format of HyperKV: later starts ignore Redis' files")
	if !logged {
		return nil
	}
	defer d.backend.Unanchor()() // no checkpoint may see a journal that does not record yet
	j, err := d.openReplayed(b)
	if diskspace.Exhausted(err) {
		d.startWithoutLog(b, err)
		return nil
	} else if err != nil {
		return err
	}
	d.nameJournal(b.Loaded, j)
	e.Shards.NewExclusive().Run(false, func(c *shard.Call) { d.attach(c, j) })
	return nil
}

// saveFirstBasis writes the snapshot or checkpoint of a dataset that no journal has.
func (d *Data) saveFirstBasis(ctx context.Context) (*Basis, error) {
	if d.checkpointed() {
		// As for a journal that is switched on, the base tells readers that the journal alone is not the dataset.
		d.base++
		return &Basis{Checkpoint: &tiering.State{Place: tiering.Place{Base: d.base}}}, d.anchorBackend()
	}
	s := d.saver
	s.exchanging = true
	m, _, err := s.write(ctx, continuesLog)
	if s.exchanging = false; err != nil {
		return nil, err
	}
	s.loaded(&m)
	return &Basis{Loaded: &m, Newest: m.Number}, nil
}
