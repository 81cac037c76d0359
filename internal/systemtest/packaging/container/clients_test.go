//go:build linux

package container

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"hyperkv/internal/client"
)

const (
	serviceAddress = "hyperkv-service:6379"
	// keysEach is how many keys a client of a load has: enough for some on each node.
	keysEach = 32
)

// clients reach the pods through their service. Safe for concurrent use.
type clients struct {
	k        *kubernetes
	password string
	tls      *tls.Config // nil without
}

func (c clients) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := c.k.dial(ctx, network, address)
	if err == nil && c.tls != nil {
		conn = tls.Client(conn, c.tls)
	}
	return conn, err
}

// once sends a command on a connection of its own, and never again.
func (c clients) once(words ...string) (string, error) {
	socket, err := c.dial(context.Background(), "tcp", serviceAddress)
	if err != nil {
		return "", err
	}
	conn := client.New(socket)
	defer conn.Close()
	conn.SetPatience(patience)
	if _, err := conn.Do("AUTH", c.password); err != nil {
		return "", err
	}
	reply, err := conn.Do(words...)
	return reply.String(), err
}

func (c clients) expect(want string, words ...string) {
	c.k.t.Helper()
	if got, err := c.once(words...); got != want || err != nil {
		c.k.t.Errorf("%q: %s, %v; want %s", words, got, err, want)
	}
}

// A step gives a key its next number, and fails unless the key has had the one before.
type step func(key string, number int) error

// counting repeats nothing, so it shows that no command is refused, lost or doubled.
func (c clients) counting(key string, number int) error {
	got, err := c.once("INCR", key)
	if err == nil && got != fmt.Sprint("(integer) ", number) {
		err = fmt.Errorf("INCR gives %s", got)
	}
	return err
}

// pooled is go-redis as it comes, which keeps its connections and connects again when one is closed.
func (c clients) pooled() step {
	return c.library(redis.NewClient(&redis.Options{Addr: serviceAddress, Password: c.password, Dialer: c.dial}))
}

// clustered is its client for Redis Cluster, which goes to the addresses of the pods. It may still have that of a pod
// that is gone, and does then what docs/reference/containers.md says. No other error is allowed.
func (c clients) clustered() step {
	r := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{serviceAddress}, Password: c.password, Dialer: c.dial, DialTimeout: 500 * time.Millisecond, DialerRetries: 1,
	})
	take := c.library(r)
	return func(key string, number int) error {
		for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
			err := take(key, number)
			if failed, is := errors.AsType[*net.OpError](err); !is || failed.Op != "dial" || time.Now().After(end) {
				return err
			}
			r.ReloadState(context.Background())
			if got, _ := r.Get(context.Background(), key).Result(); got == strconv.Itoa(number) { // only its reply was lost
				return nil
			}
		}
	}
}

func (c clients) library(r redis.UniversalClient) step {
	c.k.t.Cleanup(func() { _ = r.Close() })
	return func(key string, number int) error {
		got, err := r.Get(context.Background(), key).Result()
		if err == redis.Nil {
			got, err = "0", nil
		}
		if err != nil {
			return err
		} else if got != strconv.Itoa(number-1) {
			return fmt.Errorf("GET gives %s", got)
		}
		return r.Set(context.Background(), key, number, 0).Err()
	}
}

// load takes steps until stop is called, and then once more for each key. The first that fails fails the test.
func (c clients) load(steps map[string]step) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	for name, step := range steps {
		running.Go(func() {
			for number, last := 1, false; !last; number++ {
				last = stopped.Load()
				for i := range keysEach {
					if err := step(fmt.Sprint(name, i), number); err != nil {
						c.k.t.Errorf("%s: %s%d to %d: %v", time.Now().Format(time.StampMilli), name, i, number, err)
						return
					}
					time.Sleep(5 * time.Millisecond)
				}
				if last {
					c.k.t.Logf("%s: %d steps", name, number*keysEach)
				}
			}
		})
	}
	stop = func() { stopped.Store(true); running.Wait() }
	c.k.t.Cleanup(stop)
	return stop
}
