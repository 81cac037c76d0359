package replicated

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/redisload"
	"hyperkv/internal/config"
	"hyperkv/internal/redisfiles"
)

// A new node whose data directory has the files of a Redis brings their data as it would that of a single server
// (inheritance.go). The files stay where they are: once the node knows a topology without an heir, it ignores them, unless Redis changes them.

// findRedisFiles comes after identify.
func (f *files) findRedisFiles(c *config.Config, log *slog.Logger) (err error) {
	loaded := f.known != nil && f.known.Heir != f.identity.id()
	if err := redisfiles.Admit(c, loaded || redisfiles.HasOwnData(c.DataDir), log); err != nil || loaded {
		return err
	}
	if f.redis, err = redisfiles.Find(c); err != nil {
		return redisfiles.Explain(err)
	}
	if f.redis != nil {
		f.brings = true
		log.Warn("the node brings the data of a Redis, which only one of the nodes that bootstrap a cluster can do: on any other, set "+
			redisfiles.Setting+" to no", "file", f.redis.Path)
	}
	return nil
}

// loadRedisFiles loads them into a scratch engine.
func (d *Dataset) loadRedisFiles(e *engine.Engine) error {
	read, reported := 0, time.Now()
	err := redisload.Load(d.ctx, e, redisload.Options{Source: d.files.redis, Params: d.o.Params, Log: d.log, Progress: func(bytes int) {
		if read += bytes; time.Since(reported) >= time.Second {
			reported = time.Now()
			d.log.Info("loading", "bytes", read, "of_about", d.files.redis.Bytes)
		}
	}})
	if err != nil {
		return errors.Join(err, fmt.Errorf("the new cluster waits for this data: to go without it, also delete %s on each node", d.files.dir))
	}
	return nil
}
