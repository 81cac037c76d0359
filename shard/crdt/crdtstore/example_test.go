package crdtstore_test

import (
	"context"
	"fmt"
	"log"
	"slices"

	"github.com/redis/go-redis/v9"

	"hyperkv/engine/embedded"
	"hyperkv/shard/crdt"
	"hyperkv/shard/crdt/crdtstore"
)

func ExampleEmbedded() {
	ctx := context.Background()
	kv, err := embedded.Open(map[string]string{"worker_threads": "1"})
	if err != nil {
		log.Fatal(err)
	}
	defer kv.Close()

	carts := crdtstore.New[crdt.Set](crdtstore.Embedded(kv.Do), "cart")
	cart, err := carts.Update(ctx, "cart:7", func(e crdt.Event, s crdt.Set) crdt.Set { return s.Add(e, "milk") })
	fmt.Println(slices.Collect(cart.Members), err)
	// Output: [milk] <nil>
}

// A client of go-redis needs one line.
func ExampleClientFunc() {
	ctx := context.Background()
	rdb := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379"})
	client := crdtstore.ClientFunc(func(ctx context.Context, args ...any) (any, error) { return rdb.Do(ctx, args...).Result() })
	// For an embedded store: client := crdtstore.Embedded(kv.Do)

	carts := crdtstore.New[crdt.Set](client, "cart") // "cart" names the type
	cart, err := carts.Update(ctx, "cart:7", func(e crdt.Event, s crdt.Set) crdt.Set { return s.Add(e, "milk") })
	if err == nil {
		cart, err = carts.Get(ctx, "cart:7")
	}
	fmt.Println(cart.Len(), err)
}
