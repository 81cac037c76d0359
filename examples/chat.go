// A chat with a channel for each room. A message reaches those who are there at the moment, and is not kept.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/redis/go-redis/v9"
)

type chatLine struct {
	From string `json:"from"`
	Text string `json:"text"`
}

// A member has a connection of its own for what it hears.
type member struct {
	name  string
	db    *redis.Client
	inbox *redis.PubSub
}

// join waits for the server's word: from then on no message is missed. A member is in one room.
func (m member) join(ctx context.Context, room string) error {
	if err := m.inbox.Subscribe(ctx, "room:"+room); err != nil {
		return err
	}
	_, err := m.inbox.Receive(ctx)
	return err
}

func (m member) say(ctx context.Context, room, text string) error {
	line, err := json.Marshal(chatLine{m.name, text})
	if err != nil {
		return err
	}
	listeners, err := m.db.Publish(ctx, "room:"+room, line).Result()
	fmt.Printf("%s speaks to %d in %s\n", m.name, listeners, room)
	return err
}

func (m member) hear(ctx context.Context) error {
	message, err := m.inbox.ReceiveMessage(ctx)
	if err != nil {
		return err
	}
	var line chatLine
	if err := json.Unmarshal([]byte(message.Payload), &line); err != nil {
		return err
	}
	fmt.Printf("  %s hears %s: %s\n", m.name, line.From, line.Text)
	return nil
}

func chat(ctx context.Context, db *redis.Client) error {
	alice, bob := member{"alice", db, db.Subscribe(ctx)}, member{"bob", db, db.Subscribe(ctx)}
	defer alice.inbox.Close()
	defer bob.inbox.Close()
	if err := errors.Join(alice.join(ctx, "lobby"), alice.say(ctx, "lobby", "anybody here?")); err != nil {
		return err
	}
	if err := errors.Join(alice.hear(ctx), bob.join(ctx, "lobby"), bob.say(ctx, "lobby", "hello, alice")); err != nil {
		return err
	}
	return errors.Join(alice.hear(ctx), bob.hear(ctx))
}
