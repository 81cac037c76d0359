// A cache in the program's memory. With CLIENT TRACKING the server says which keys have changed, whoever
// has changed them. While it cannot be heard, nothing is cached.

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const cachedKeysMax = 10_000 // then the cache starts anew

// A nearCache holds keys that begin with "price:". Safe for concurrent use.
type nearCache struct {
	db *redis.Client

	mu      sync.Mutex         // guards entries, and what they point to
	entries map[string]*string // nil while nobody listens; an empty text is being read
}

func (c *nearCache) get(ctx context.Context, key string) (value, from string, err error) {
	// The entry is made before the read. A change meanwhile removes it, and the old value goes nowhere.
	entry := new(string)
	c.mu.Lock()
	if have := c.entries[key]; have != nil && *have != "" {
		defer c.mu.Unlock()
		return *have, "memory", nil
	}
	if len(c.entries) >= cachedKeysMax {
		clear(c.entries)
	}
	if c.entries != nil {
		c.entries[key] = entry
	}
	c.mu.Unlock()

	value, err = c.db.Get(ctx, key).Result()
	c.mu.Lock()
	defer c.mu.Unlock()
	*entry = value
	return value, "the server", err
}

// listen keeps the cache right until ctx ends.
func (c *nearCache) listen(ctx context.Context) {
	listener := redis.NewClient(&redis.Options{Addr: c.db.Options().Addr, Protocol: 2, OnConnect: func(ctx context.Context, conn *redis.Conn) error {
		id, err := conn.ClientID(ctx).Result()
		return errors.Join(err, conn.Do(ctx, "CLIENT", "TRACKING", "ON", "REDIRECT", id, "BCAST", "PREFIX", "price:").Err())
	}})
	defer listener.Close()
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		changes := listener.Subscribe(ctx, "__redis__:invalidate")
		release := context.AfterFunc(ctx, func() { changes.Close() })
		for c.hear(changes.ReceiveTimeout(ctx, time.Minute)) {
		}
		release()
		changes.Close()
	}
}

// hear says whether the connection is still to be trusted. Long silence and FLUSHALL arrive as errors.
func (c *nearCache) hear(message any, err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch m := message.(type) {
	case *redis.Subscription:
		c.entries = map[string]*string{}
	case *redis.Message:
		for _, key := range m.PayloadSlice {
			delete(c.entries, key)
		}
	default:
		c.entries = nil
	}
	return err == nil
}

func cache(ctx context.Context, db *redis.Client) error {
	if err := db.Set(ctx, "price:tea", "3", 0).Err(); err != nil {
		return err
	}
	c := &nearCache{db: db}
	var listening sync.WaitGroup
	defer listening.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	listening.Go(func() { c.listen(ctx) })

	show := func() error {
		price, from, err := c.get(ctx, "price:tea")
		fmt.Printf("tea costs %s, says %s\n", price, from)
		return err
	}
	// Only so that the example always prints the same.
	waitUntilEmpty := func() error {
		return until(ctx, func() (bool, error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.entries != nil && len(c.entries) == 0, nil
		})
	}
	if err := errors.Join(waitUntilEmpty(), show(), show()); err != nil {
		return err
	}
	fmt.Println("another client changes the price")
	if err := errors.Join(db.Set(ctx, "price:tea", "4", 0).Err(), waitUntilEmpty(), show(), show()); err != nil {
		return err
	}
	fmt.Println("the cache loses its connection, and misses a change")
	return errors.Join(db.ClientKillByFilter(ctx, "TYPE", "pubsub").Err(), db.Set(ctx, "price:tea", "5", 0).Err(), waitUntilEmpty(), show())
}
