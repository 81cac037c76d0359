// A rate limiter. Its script decides and counts in one step, so callers at the same time cannot exceed it.

package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

//go:embed ratelimit.lua
var takeTokenSource string

var takeToken = redis.NewScript(takeTokenSource)

// retryAfter is 0 if a user may go ahead: 10 times at once, and then once an hour.
func retryAfter(ctx context.Context, db *redis.Client, user string) (time.Duration, error) {
	millis, err := takeToken.Run(ctx, db, []string{"limit:" + user}, 10, time.Hour.Milliseconds()).Int64()
	return time.Duration(millis) * time.Millisecond, err
}

func ratelimit(ctx context.Context, db *redis.Client) error {
	var requests sync.WaitGroup
	var allowed atomic.Int64
	errs := make([]error, 50)
	for i := range errs {
		requests.Go(func() {
			var wait time.Duration
			if wait, errs[i] = retryAfter(ctx, db, "alice"); wait == 0 {
				allowed.Add(1)
			}
		})
	}
	requests.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	fmt.Printf("alice sends 50 requests at once: %d are allowed\n", allowed.Load())
	for _, user := range []string{"alice", "bob"} {
		wait, err := retryAfter(ctx, db, user)
		if err != nil {
			return err
		}
		fmt.Printf("%s has to wait for %.0f h\n", user, wait.Hours())
	}
	return nil
}
