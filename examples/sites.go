// Two sites take writes while the line between them is cut, and end with the same data.

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

func sites(ctx context.Context) error {
	port1, err1 := freePort()
	port2, err2 := freePort()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	one := map[string]string{"site_id": "1", "site_port": port1, "site_peers": "2=127.0.0.1:" + port2}
	two := map[string]string{"site_id": "2", "site_port": port2, "site_peers": "1=127.0.0.1:" + port1}
	return withServer(ctx, one, func(paris *redis.Client) error {
		return withServer(ctx, two, func(tokyo *redis.Client) error { return writeApart(ctx, paris, tokyo) })
	})
}

func writeApart(ctx context.Context, paris, tokyo *redis.Client) error {
	agree := func() (bool, error) {
		a, errA := paris.Do(ctx, "CRDT.DIGEST").Result()
		b, errB := tokyo.Do(ctx, "CRDT.DIGEST").Result()
		return a == b, errors.Join(errA, errB)
	}
	show := func(when string) error {
		fmt.Println(when)
		return errors.Join(showSite(ctx, "paris", paris), showSite(ctx, "tokyo", tokyo))
	}
	return errors.Join(
		paris.SAdd(ctx, "cart", "tea").Err(), paris.Set(ctx, "likes", 10, 0).Err(),
		until(ctx, agree), show("connected"),

		paris.Do(ctx, "CRDT.PAUSE", 2).Err(), tokyo.Do(ctx, "CRDT.PAUSE", 1).Err(),
		paris.IncrBy(ctx, "likes", 2).Err(), paris.SAdd(ctx, "cart", "bread").Err(),
		tokyo.IncrBy(ctx, "likes", 3).Err(), tokyo.SAdd(ctx, "cart", "rice").Err(), tokyo.SRem(ctx, "cart", "tea").Err(),
		show("apart"),

		paris.Do(ctx, "CRDT.RESUME", 2).Err(), tokyo.Do(ctx, "CRDT.RESUME", 1).Err(),
		until(ctx, agree), show("connected again"))
}

func showSite(ctx context.Context, name string, db *redis.Client) error {
	likes, errLikes := db.Get(ctx, "likes").Result()
	cart, errCart := db.SMembers(ctx, "cart").Result()
	slices.Sort(cart)
	fmt.Printf("  %s: %s likes, cart: %s\n", name, likes, strings.Join(cart, " "))
	return errors.Join(errLikes, errCart)
}
