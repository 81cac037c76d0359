package comparison

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

// DeletionFigure is what other clients notice while a large collection is deleted:
// the slowest of their replies, and, for comparison, when nothing is deleted.
type DeletionFigure struct {
	Server   string  `json:"server"`
	Name     string  `json:"name"`
	Elements uint64  `json:"elements"`
	Slowest  float64 `json:"slowest_us"`
	P999     float64 `json:"p99_9_us"`
	Quiet    float64 `json:"slowest_us_without"`
	Took     float64 `json:"deletion_us"` // until its own reply
	// Command is DEL for HyperKV and UNLINK for the peers: both free a large value in the background.
	Command string `json:"command,omitempty"`
}

const (
	// deletionFactor is how many elements are deleted, in terms of Plan.Keys.
	deletionFactor = 5
	// DeletionRate is how many requests per second the other clients make.
	DeletionRate = 2000
	// deletionMax is how long any of them may wait.
	deletionMax = 5_000.0
)

var deletionCases = []struct{ name, command string }{
	{"set", "SADD victim __key__"},
	{"sorted set", "ZADD victim __int__ __key__"},
	{"hash", "HSET victim __field__ __data__"},
	{"list", "RPUSH victim __key__"},
}

// compareDeletion deletes large collections under the eyes of other clients.
func compareDeletion(ctx context.Context, plan Plan, r *Comparison) error {
	for _, s := range plan.servers() {
		p, err := start(ctx, s)
		if err != nil {
			return err
		}
		for _, c := range deletionCases {
			figure, err := deleteLarge(ctx, plan, p, c.name, c.command)
			if err != nil {
				p.stop()
				return err
			}
			plan.Progress("deletion  %-10s %-10s of %s: slowest reply %.1f ms (%.1f ms without)", s.Name, c.name,
				numfmt.Count(float64(figure.Elements)), figure.Slowest/1000, figure.Quiet/1000)
			r.Deletion = append(r.Deletion, figure)
		}
		p.stop()
	}
	return nil
}

func deleteLarge(ctx context.Context, plan Plan, p *process, name, command string) (DeletionFigure, error) {
	elements := plan.Keys * deletionFactor
	figure := DeletionFigure{Server: p.server.Name, Name: name, Elements: elements, Command: "UNLINK"}
	if p.server.Brand == HyperKV {
		figure.Command = "DEL"
	}
	if err := plan.prepare(ctx, p, setupStep{command, int64(elements)}); err != nil {
		return figure, err
	}
	if err := generator.Sleep(ctx, plan.settle); err != nil {
		return figure, err
	}
	w := plan.workload("GET beside a deletion", generator.MustOp("get", 1), 1)
	w.Rate, w.Connections = DeletionRate, 10
	quiet, err := measure(ctx, p, w)
	if err != nil {
		return figure, err
	}
	c, err := p.control(ctx)
	if err != nil {
		return figure, err
	}
	defer c.Close()
	deleted := make(chan error, 1)
	go func() {
		time.Sleep(w.Warmup + w.Duration/3)
		began := time.Now()
		_, err := c.Do(figure.Command, "victim")
		figure.Took = float64(time.Since(began).Microseconds())
		deleted <- err
	}()
	result, err := measure(ctx, p, w)
	if deletion := <-deleted; err == nil && deletion != nil {
		err = fmt.Errorf("%s on %s: %w", figure.Command, p.server.Name, deletion)
	}
	figure.Slowest, figure.P999, figure.Quiet = result.Latency.Max, result.Latency.P999, quiet.Latency.Max
	return figure, err
}

// judgeDeletion holds the slowest reply against its bar. What is as slow when
// nothing is deleted is not due to the deletion.
func judgeDeletion(figures []DeletionFigure, subject string) (bars []Bar) {
	for _, f := range figures {
		if f.Server != subject {
			continue
		}
		b := Bar{
			Measure:  fmt.Sprintf("deleting a %s of %s: slowest reply to others", f.Name, numfmt.Count(float64(f.Elements))),
			Target:   fmt.Sprintf("≤ %.0f ms", deletionMax/1000),
			Measured: fmt.Sprintf("%.1f ms (without: %.1f ms)", f.Slowest/1000, f.Quiet/1000),
			Verdict:  verdict(f.Slowest <= deletionMax || f.Slowest <= f.Quiet),
		}
		alike := slices.DeleteFunc(slices.Clone(figures), func(other DeletionFigure) bool { return other.Name != f.Name })
		if peer := Least(alike, PeersOf(subject), func(f DeletionFigure) (string, float64) { return f.Server, f.Slowest }); peer.Server != "" {
			b.Measured += fmt.Sprintf("; %s of %s %.1f ms", DeletionCommand(peer), peer.Server, peer.Slowest/1000)
		}
		bars = append(bars, b)
	}
	return bars
}

// DeletionCommand is DEL in raw data that names none.
func DeletionCommand(f DeletionFigure) string { return cmp.Or(f.Command, "DEL") }
