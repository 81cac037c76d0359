package embedded_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/resp"
)

// forgetful takes all replies.
type forgetful struct{}

func (forgetful) Write([]byte)              {}
func (forgetful) WriteAnyway([]byte)        {}
func (forgetful) Unsent() int               { return 0 }
func (forgetful) NotifyDrained(int, func()) {}
func (forgetful) Close()                    {}

// What a command costs in pipelines of 16, alone or in rounds of 50 connections, without sockets.
// # stands for a number that is drawn.
// Collections grow, so compare at one count: -benchtime 1000000x.
func BenchmarkBursts(b *testing.B) {
	const pipeline = 16
	f := func(shards, clients, numbers int, fill, command string) {
		b.Run(fmt.Sprintf("%s/of=%d/shards=%d/clients=%d", command, numbers, shards, clients), func(b *testing.B) {
			cfg, err := config.FromMap(map[string]string{"worker_threads": fmt.Sprint(shards)})
			if err != nil {
				b.Fatal(err)
			}
			e, err := engine.New(engine.Options{Config: cfg, Families: embedded.Families()})
			if err != nil {
				b.Fatal(err)
			}
			defer e.Close()
			l := e.NewLoop(0, func() {})
			defer l.Close()
			sessions := make([]*engine.Session, clients)
			for i := range sessions {
				if sessions[i], err = l.Open(forgetful{}, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"}); err != nil {
					b.Fatal(err)
				}
				defer sessions[i].Closed(nil)
			}
			s := sessions[0]
			r := rand.New(rand.NewPCG(1, 2))
			bursts := func(command string, count int, draw func(i int) int) (all [][]byte) {
				template := strings.Fields(strings.NewReplacer("#", "############", "value", strings.Repeat("x", 32)).Replace(command))
				one := resp.AppendCommandString(nil, template...)
				memory := make([]byte, 0, len(one)*(count+pipeline))
				for i := 0; i < count; i += pipeline {
					from := len(memory)
					for j := range pipeline {
						memory = append(memory, one...)
						for at := len(memory) - len(one); at < len(memory); at++ {
							if memory[at] == '#' {
								for n, digit := draw(i+j), 11; digit >= 0; n, digit = n/10, digit-1 {
									memory[at+digit] = '0' + byte(n%10)
								}
							}
						}
					}
					all = append(all, memory[from:])
				}
				return all
			}
			if fill != "" {
				for _, burst := range bursts(fill, numbers, func(i int) int { return i }) {
					s.Feed(burst)
				}
			}
			all := bursts(command, b.N, func(int) int { return r.IntN(numbers) })
			b.ResetTimer()
			for i, burst := range all {
				if clients == 1 {
					s.Feed(burst)
					continue
				}
				sessions[i%clients].Collect(burst)
				for i%clients == clients-1 && l.RunRound() {
				}
			}
		})
	}
	for _, shards := range []int{2, 16, 64} {
		for _, clients := range []int{1, 50} {
			f(shards, clients, 1_000_000, "SET key:# value", "GET key:#")
			f(shards, clients, 1_000_000, "SET key:# value", "SET key:# value")
		}
		f(shards, 1, 1_000_000, "SET key:# value", "MGET"+strings.Repeat(" key:#", 10))
		f(shards, 1, 1_000_000, "SET key:# value", "MSET"+strings.Repeat(" key:# value", 10))
	}
	for _, command := range []string{"LPUSH key:# value", "HSET key:# f:# value", "SADD key:# m:#"} {
		f(2, 1, 1_000, "", command)
		f(2, 1, 100_000, "", command)
		f(2, 1, 100_000, "", strings.Replace(command, "key:#", "key", 1))
	}
}
