// A session store. A session ends after a time without use, and the server has only hashes of the tokens,
// so that a copy of its data logs nobody in.

package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

type sessionStore struct {
	db   *redis.Client
	idle time.Duration
}

func sessionKey(token string) string { return fmt.Sprintf("session:%x", sha256.Sum256([]byte(token))) }

func (s sessionStore) logIn(ctx context.Context, user string) (token string, err error) {
	token = rand.Text()
	return token, s.db.Set(ctx, sessionKey(token), user, s.idle).Err()
}

// user is empty without a session. One command reads and prolongs it, so none that has ended comes back.
func (s sessionStore) user(ctx context.Context, token string) (string, error) {
	user, err := s.db.GetEx(ctx, sessionKey(token), s.idle).Result()
	if errors.Is(err, redis.Nil) {
		return "", nil
	}
	return user, err
}

func (s sessionStore) logOut(ctx context.Context, token string) error {
	return s.db.Del(ctx, sessionKey(token)).Err()
}

func sessions(ctx context.Context, db *redis.Client) error {
	store, hasty := sessionStore{db, 30 * time.Minute}, sessionStore{db, 50 * time.Millisecond}
	show := func(when, token string) error {
		user, err := store.user(ctx, token)
		if user == "" {
			user = "nobody"
		}
		fmt.Printf("%s: %s\n", when, user)
		return err
	}
	alice, err := store.logIn(ctx, "alice")
	if err != nil {
		return err
	}
	bob, err := hasty.logIn(ctx, "bob")
	if err != nil {
		return err
	}
	time.Sleep(2 * hasty.idle)
	return errors.Join(
		show("alice's token", alice),
		show("a guessed token", "guess"),
		show("bob's token, unused for too long", bob),
		store.logOut(ctx, alice),
		show("alice's token after she has logged out", alice))
}
