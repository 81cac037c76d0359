// Page views, of which some arrive twice. A Bloom filter removes the duplicates, and three sketches summarize the rest.

package main

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"
)

// countView counts a view unless its ID was seen before, and reports whether it has. One new view in a million is taken for a duplicate.
func countView(ctx context.Context, db *redis.Client, id int, page string, millis float64) (bool, error) {
	if isNew, err := db.BFAdd(ctx, "seen", id).Result(); err != nil || !isNew {
		return false, err
	}
	_, err := db.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.CMSIncrBy(ctx, "views", page, 1)
		p.TopKAdd(ctx, "popular", page)
		p.TDigestAdd(ctx, "latency", millis)
		return nil
	})
	return true, err
}

func events(ctx context.Context, db *redis.Client) error {
	if _, err := db.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.BFReserve(ctx, "seen", 0.000001, 10_000)
		p.CMSInitByProb(ctx, "views", 0.001, 0.01)
		p.TopKReserveWithOptions(ctx, "popular", 3, 1000, 5, 0.9)
		p.TDigestCreate(ctx, "latency")
		return nil
	}); err != nil {
		return err
	}
	duplicates := 0
	for arrival := range 1200 {
		id := arrival % 1000
		counted, err := countView(ctx, db, id, fmt.Sprint("/page/", 1000/(id+1)), float64(id+1))
		if err != nil {
			return err
		}
		if !counted {
			duplicates++
		}
	}
	fmt.Println("duplicates:", duplicates)
	return showSummary(ctx, db)
}

func showSummary(ctx context.Context, db *redis.Client) error {
	pages, err := db.TopKList(ctx, "popular").Result()
	if err != nil {
		return err
	}
	for _, page := range pages {
		views, err := db.CMSQuery(ctx, "views", page).Result()
		if err != nil {
			return err
		}
		fmt.Printf("%s: %d views\n", page, views[0])
	}
	slowest, err := db.TDigestQuantile(ctx, "latency", 0.99).Result()
	if err == nil {
		fmt.Printf("99 %% took up to %.0f ms\n", slowest[0])
	}
	return err
}
