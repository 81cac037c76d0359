package guest

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// clientWord, as the first argument, makes the test binary a client of HyperKV. The client runs in the guest:
//
//	client write ADDRESSES PREFIX         stores PREFIX:1, PREFIX:2 and so on, until it is stopped
//	client verify ADDRESSES PREFIX COUNT  fails unless the first COUNT of those keys have their values
//
// With several addresses it is a Redis Cluster client. It has go-redis' default settings, and the password in REDISCLI_AUTH.
const clientWord = "client"

const (
	// The writer prints one line for each attempt, which starts with one of these words.
	acknowledgedWord = "acknowledged"
	failedWord       = "failed"

	writePause = 10 * time.Millisecond
	valueBytes = 1000
)

func runClient(args []string) (code int) {
	client := redis.NewUniversalClient(&redis.UniversalOptions{Addrs: strings.Split(args[1], ","), Password: os.Getenv("REDISCLI_AUTH")})
	prefix := args[2]
	if args[0] == "write" {
		write(client, prefix)
	}
	count, _ := strconv.Atoi(args[3])
	if err := verify(client, prefix, count); err != nil {
		fmt.Println(err)
		return 1
	}
	fmt.Println(count, "keys are right")
	return 0
}

func entry(prefix string, n int) (key, value string) {
	key = prefix + ":" + strconv.Itoa(n)
	return key, strings.Repeat(key, valueBytes/len(key))
}

// write repeats each SET until it is acknowledged, so the acknowledged keys have no gap.
func write(client redis.Cmdable, prefix string) {
	for n := 1; ; time.Sleep(writePause) {
		key, value := entry(prefix, n)
		if err := client.Set(context.Background(), key, value, 0).Err(); err != nil {
			fmt.Println(failedWord, n, time.Now().Format(time.TimeOnly), err)
			continue
		}
		fmt.Println(acknowledgedWord, n)
		n++
	}
}

func verify(client redis.Cmdable, prefix string, count int) error {
	const batchKeys = 200
	for first := 1; first <= count; first += batchKeys {
		pipeline := client.Pipeline()
		var replies []*redis.StringCmd
		for n := first; n <= min(count, first+batchKeys-1); n++ {
			key, _ := entry(prefix, n)
			replies = append(replies, pipeline.Get(context.Background(), key))
		}
		_, _ = pipeline.Exec(context.Background()) // each reply has its error
		for i, reply := range replies {
			if key, value := entry(prefix, first+i); reply.Val() != value {
				return fmt.Errorf("of %d acknowledged keys, %s is %.40q, with the error %v", count, key, reply.Val(), reply.Err())
			}
		}
	}
	return nil
}
