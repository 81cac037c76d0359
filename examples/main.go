package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"
)

var examples = map[string]func(context.Context) error{
	"sessions":    onServer(sessions),
	"jobs":        onServer(jobs),
	"leaderboard": onServer(leaderboard),
	"ratelimit":   onServer(ratelimit),
	"cache":       onServer(cache),
	"events":      onServer(events),
	"semantic":    onServer(semantic),
	"chat":        onServer(chat),
	"sites":       sites,
}

func onServer(example func(context.Context, *redis.Client) error) func(context.Context) error {
	return func(ctx context.Context) error {
		return withServer(ctx, nil, func(db *redis.Client) error { return example(ctx, db) })
	}
}

func main() {
	if len(os.Args) != 2 || examples[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: go run ./examples", strings.Join(slices.Sorted(maps.Keys(examples)), "|"))
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := examples[os.Args[1]](ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
