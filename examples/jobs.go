// A job queue on a stream. A job stays pending until its worker acknowledges it, and goes to another worker
// if that takes longer than the lease. So a job may run twice, and must do no harm then.

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

const lease = 300 * time.Millisecond // in earnest, well above the longest job

// A worker takes jobs under its name. Owned by one goroutine.
type worker struct {
	db     *redis.Client
	name   string
	cursor string // where its search for abandoned jobs goes on
}

// take returns an abandoned job, or else a new one, or after a while none.
func (w *worker) take(ctx context.Context) (jobs []redis.XMessage, err error) {
	jobs, cursor, err := w.db.XAutoClaim(ctx, &redis.XAutoClaimArgs{
		Stream: "jobs", Group: "workers", Consumer: w.name, MinIdle: lease, Start: w.cursor, Count: 1,
	}).Result()
	if err != nil {
		return nil, err
	}
	if w.cursor = cursor; len(jobs) > 0 {
		return jobs, nil
	}
	streams, err := w.db.XReadGroup(ctx, &redis.XReadGroupArgs{
		Streams: []string{"jobs", ">"}, Group: "workers", Consumer: w.name, Count: 1, Block: lease / 2,
	}).Result()
	if errors.Is(err, redis.Nil) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return streams[0].Messages, nil
}

// finish keeps the result and removes the job: both, or neither.
func (w *worker) finish(ctx context.Context, job redis.XMessage) error {
	_, err := w.db.TxPipelined(ctx, func(tx redis.Pipeliner) error {
		tx.HSet(ctx, "results", job.Values["image"], "resized by "+w.name)
		tx.XAck(ctx, "jobs", "workers", job.ID)
		tx.XDel(ctx, "jobs", job.ID)
		return nil
	})
	return err
}

func jobs(ctx context.Context, db *redis.Client) error {
	if err := db.XGroupCreateMkStream(ctx, "jobs", "workers", "0").Err(); err != nil {
		return err
	}
	images := []string{"a.png", "b.png", "c.png"}
	for _, image := range images {
		if err := db.XAdd(ctx, &redis.XAddArgs{Stream: "jobs", Values: []string{"image", image}}).Err(); err != nil {
			return err
		}
	}
	first, second := &worker{db, "first", "0"}, &worker{db, "second", "0"}
	taken, err := first.take(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("first takes %s, and dies\n", taken[0].Values["image"])

	for left := int64(len(images)); left > 0; {
		if taken, err = second.take(ctx); err != nil {
			return err
		}
		for _, job := range taken {
			if err := second.finish(ctx, job); err != nil {
				return err
			}
		}
		if left, err = db.XLen(ctx, "jobs").Result(); err != nil {
			return err
		}
	}
	results, err := db.HGetAll(ctx, "results").Result()
	for _, image := range images {
		fmt.Println(image, results[image])
	}
	return err
}
