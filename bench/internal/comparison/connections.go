package comparison

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

// A connectionCase is what many clients have said before they fall silent.
type connectionCase struct {
	name    string
	say     func(i int) []string
	replies int
	// bytesMax is the bar on each connection's memory.
	bytesMax int64
}

var (
	subscribedConnections = connectionCase{"connection with 3 subscriptions", func(i int) []string {
		user := "user:" + strconv.Itoa(i)
		return []string{"SUBSCRIBE", user + ":orders", user + ":messages", user + ":alerts"}
	}, 3, 10 << 10}
	encryptedConnections = connectionCase{"idle TLS connection", func(int) []string { return []string{"PING"} }, 1, 12 << 10}
)

// ConnectionRow is one kind of silent connections on every server.
type ConnectionRow struct {
	Name        string             `json:"name"`
	Connections int                `json:"connections"`
	Figures     []ConnectionFigure `json:"figures"`
}

// ConnectionFigure is the resident memory that each of a server's connections took, the median of the rounds.
type ConnectionFigure struct {
	Server string            `json:"server"`
	Bytes  float64           `json:"bytes_per_connection"`
	Rounds []ConnectionRound `json:"rounds"`
}

// ConnectionRound is a server's resident memory before the connections were opened, and with them.
type ConnectionRound struct {
	Before int64 `json:"resident_before_bytes"`
	After  int64 `json:"resident_after_bytes"`
}

// ConnectionRowName names a row by the number and the kind of its connections.
func ConnectionRowName(r ConnectionRow) string {
	return numfmt.Count(float64(r.Connections)) + " × " + r.Name
}

func (r ConnectionRow) figure(server string) *ConnectionFigure {
	for i := range r.Figures {
		if r.Figures[i].Server == server {
			return &r.Figures[i]
		}
	}
	return nil
}

const (
	// spareConnections is how many more a server lets in, and files a process may have open,
	// than are weighed.
	spareConnections = 200
	// dialers open connections at the same time.
	dialers = 8
)

// hasFilesFor reports whether this process may open so many connections. If not, a note says that the measure was left out.
func (c *Comparison) hasFilesFor(connections int, measure string) bool {
	needs := uint64(connections + spareConnections)
	var files unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files); err == nil && uint64(files.Cur) < needs { // signed on some systems
		c.Notes = append(c.Notes, fmt.Sprintf("%s was left out: %d open files are needed, and %d are allowed.", measure, needs, files.Cur))
		return false
	}
	return true
}

// compareConnections weighs connections, on one server at a time.
func compareConnections(ctx context.Context, plan Plan, r *Comparison, servers []Server, c connectionCase) error {
	if !r.hasFilesFor(plan.idle, "The memory of each "+c.name) {
		return nil
	}
	row := ConnectionRow{Name: c.name, Connections: plan.idle}
	for _, s := range servers {
		row.Figures = append(row.Figures, ConnectionFigure{Server: s.Name})
	}
	for round := range plan.Rounds {
		for k := range servers {
			i := (k + round) % len(servers)
			weighed, err := weighConnections(ctx, plan, servers[i], c)
			if err != nil {
				return fmt.Errorf("%s on %s: %w", c.name, servers[i].Name, err)
			}
			plan.Progress("round %d/%d  %-44s %-10s %10.0f bytes", round+1, plan.Rounds, c.name, servers[i].Name, weighed.each(plan.idle))
			row.Figures[i].Rounds = append(row.Figures[i].Rounds, weighed)
		}
	}
	for i := range row.Figures {
		f := &row.Figures[i]
		f.Bytes = MedianOf(f.Rounds, func(r ConnectionRound) float64 { return r.each(plan.idle) })
	}
	r.Connections = append(r.Connections, row)
	return nil
}

func (r ConnectionRound) each(connections int) float64 {
	return float64(r.After-r.Before) / float64(connections)
}

func weighConnections(ctx context.Context, plan Plan, s Server, c connectionCase) (r ConnectionRound, err error) {
	p, err := start(ctx, s)
	if err != nil {
		return r, err
	}
	defer p.stop()
	if err := p.configure(ctx, "maxclients", strconv.Itoa(plan.idle+spareConnections)); err != nil {
		return r, err
	}
	if r.Before, err = p.settledResident(ctx, plan); err != nil {
		return r, err
	}
	connections, err := p.openAll(ctx, plan.idle, c)
	defer closeAll(connections)
	if err != nil {
		return r, err
	}
	r.After, err = p.settledResident(ctx, plan)
	return r, err
}

// settledResident is a server's resident memory once it has had time to give back what it does not need any more.
func (p *process) settledResident(ctx context.Context, plan Plan) (least int64, err error) {
	for range 3 {
		if err := generator.Sleep(ctx, plan.settle); err != nil {
			return 0, err
		}
		now, err := processResident(p.pid)
		if err != nil {
			return 0, err
		}
		if least == 0 || now < least {
			least = now
		}
	}
	return least, nil
}

// openAll opens connections and lets each say its command. Those that are open are returned with an error, too.
func (p *process) openAll(ctx context.Context, n int, c connectionCase) ([]net.Conn, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	connections := make([]net.Conn, n)
	var group sync.WaitGroup
	for first := range dialers {
		group.Go(func() {
			for i := first; i < n && ctx.Err() == nil; i += dialers {
				var err error
				connections[i], err = p.openOne(ctx, c, i)
				if p.server.Brand != HyperKV && errors.Is(err, os.ErrDeadlineExceeded) {
					// Redis 8.8 sometimes never reads the TLS connection that gets its descriptor 4096 or 8192.
					connections[i], err = p.openOne(ctx, c, i)
				}
				if err != nil {
					cancel(fmt.Errorf("connection %d: %w", i+1, err))
				}
			}
		})
	}
	group.Wait()
	return connections, context.Cause(ctx)
}

func closeAll(connections []net.Conn) {
	for _, open := range connections {
		if open != nil {
			open.Close()
		}
	}
}

func (p *process) openOne(ctx context.Context, c connectionCase, i int) (net.Conn, error) {
	conn, err := generator.Dial(ctx, p.target, generator.DialTimeout)
	if err != nil {
		return nil, err
	}
	_, err = conn.Do(c.say(i)...)
	for reply := 1; reply < c.replies && err == nil; reply++ {
		_, err = conn.Receive()
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn.Release(), nil
}

// judgeConnections holds the memory of connections against its bars.
func judgeConnections(rows []ConnectionRow, subject string) (bars []Bar) {
	for _, c := range []connectionCase{subscribedConnections, encryptedConnections} {
		for _, row := range rows {
			own, peer := row.figure(subject), SmallestConnections(row, PeersOf(subject))
			if row.Name != c.name || own == nil {
				continue
			}
			b := Bar{
				Measure: "memory of " + ConnectionRowName(row), Target: fmt.Sprintf("≤ %d KiB each", c.bytesMax>>10),
				Measured: kibibytes(own.Bytes), Verdict: verdict(own.Bytes <= float64(c.bytesMax)),
			}
			if peer.Server != "" {
				b.Measured += fmt.Sprintf(" (%s %s)", peer.Server, kibibytes(peer.Bytes))
			}
			bars = append(bars, b)
		}
	}
	return bars
}

func kibibytes(bytes float64) string { return fmt.Sprintf("%.1f KiB", bytes/1024) }
