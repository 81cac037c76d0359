package server_test

import (
	"context"
	"math/rand/v2"
	"regexp"
	"strconv"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/server"
)

// With the log synced for every reply, connections move from loop to loop as the number of
// processors changes: histories are what they should be while that happens all the time, and
// clients are found wherever they are.
func TestHistoriesWhileConnectionsMove(t *testing.T) {
	s := open(t, testkit.ServerOptions{Shards: 4, Inline: true, Flags: map[string]string{"aof_fsync_policy": "always"}})
	share := s.TakeProcessors()
	stop, stopped := make(chan bool), make(chan bool)
	defer func() { close(stop); <-stopped }()
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			case <-time.After(15 * time.Millisecond):
				share(4, 1+rand.IntN(4))
			}
		}
	}()
	w := testkit.Workload{Network: "tcp", Addr: s.Addresses()[0], Duration: testkit.Patience, Seed: 1}
	for _, kind := range []struct {
		name string
		run  func(testkit.Workload, context.Context) (testkit.Tally, error)
	}{
		{"bank", testkit.Workload.Bank}, {"linear", testkit.Workload.Linear}, {"counter", testkit.Workload.Counter},
		{"visible", testkit.Workload.Visible}, {"forward", testkit.Workload.Forward},
	} {
		t.Run(kind.name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			over := make(chan bool)
			defer func() { cancel(); <-over }()
			go func() {
				defer close(over)
				tally, err := kind.run(w, ctx)
				t.Log(tally)
				if err != nil {
					t.Error(err)
				}
			}()
			hunt(t, s, over)
		})
	}
}

var (
	clientID = regexp.MustCompile(`id=(\d+) `)
	clientFD = regexp.MustCompile(` fd=(\d+) `)
)

// hunt has clients come, move, block, and be killed by others, for a second and until enough have moved.
// It fails if the workload is over before that.
func hunt(t *testing.T, s *server.Server, over chan bool) {
	const movesMin = 4
	killer := dial(t, "tcp", s.Addresses()[0])
	moves := 0
	for round, began := 0, time.Now(); moves < movesMin || time.Since(began) < time.Second; round++ {
		select {
		case <-over:
			t.Errorf("in %d rounds %d clients moved, which proves little", round, moves)
			return
		default:
		}
		// A single victim would come to the same loop in each round, and the first loop is always in use.
		victims := make([]*testkit.Conn, s.EventLoops())
		for i := range victims {
			victims[i] = dial(t, "tcp", s.Addresses()[0])
		}
		for i, victim := range victims {
			about := ask(t, victim, "CLIENT", "INFO")
			id, fd := clientID.FindStringSubmatch(about)[1], clientFD.FindStringSubmatch(about)[1]
			for range 60 {
				expect(t, victim, "OK", "SET", "victim", strconv.Itoa(round))
			}
			if clientFD.FindStringSubmatch(ask(t, victim, "CLIENT", "INFO"))[1] != fd {
				moves++
			}
			if (round+i)%2 == 0 {
				if err := victim.Send("BLPOP", "nothing", "0"); err != nil {
					t.Error(err)
				}
			}
			expect(t, killer, "(integer) 1", "CLIENT", "KILL", "ID", id)
			if _, err := victim.Receive(testkit.Patience); err == nil {
				t.Error("a client that was killed got a reply")
			}
			victim.Close()
		}
	}
}
