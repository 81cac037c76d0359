package comparison

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

// FullSyncFigure is what a server needs, as a new replica of Redis, to take one large hash. It has the medians of the rounds.
type FullSyncFigure struct {
	Server string `json:"server"`
	Fields uint64 `json:"fields"`
	FullSyncRound
	Rounds []FullSyncRound `json:"rounds"`
}

// FullSyncRound is one full sync.
type FullSyncRound struct {
	// Seconds are from REPLICAOF until the replica has caught up, and CPU is the replica's share of them.
	Seconds float64 `json:"seconds"`
	CPU     float64 `json:"cpu_seconds"`
	// ValueBytes is the reply to MEMORY USAGE, and PeakBytes the growth of the resident set at its largest.
	ValueBytes float64 `json:"value_bytes"`
	PeakBytes  float64 `json:"peak_bytes"`
}

const (
	// fullSyncFactor is how many fields the hash has, in terms of Plan.Keys.
	fullSyncFactor = 5
	// fullSyncPeakMax is how many times the value's memory a replica may need.
	fullSyncPeakMax = 2
)

// compareFullSync lets the subject take turns with Redis as the replica of Redis. Valkey cannot read what Redis 8 sends.
func compareFullSync(ctx context.Context, plan Plan, r *Comparison) error {
	plan.Peers = slices.DeleteFunc(slices.Clone(plan.Peers), func(s Server) bool { return s.Brand != Redis })
	if len(plan.Peers) == 0 {
		r.Notes = append(r.Notes, "The section full-sync is left out: it needs Redis as the primary.")
		return nil
	}
	primary, err := start(ctx, plan.Peers[0])
	if err != nil {
		return err
	}
	defer primary.stop()
	fields := plan.Keys * fullSyncFactor
	if err := plan.prepare(ctx, primary, setupStep{"HSET large __key__ __data__", int64(fields)}); err != nil {
		return err
	}
	if err := primary.configure(ctx, "repl-diskless-sync-delay", "0"); err != nil {
		return err
	}
	rounds := make([][]FullSyncRound, len(plan.servers()))
	err = plan.visit(func(round, i int, s Server) error {
		taken, err := fullSync(ctx, primary, s, fields)
		if err != nil {
			return fmt.Errorf("%s as a replica: %w", s.Name, err)
		}
		plan.Progress("round %d/%d  full sync of %s fields  %-10s %.2f s, %.2f s of CPU", round+1, plan.Rounds,
			numfmt.Count(float64(fields)), s.Name, taken.Seconds, taken.CPU)
		rounds[i] = append(rounds[i], taken)
		return nil
	})
	if err != nil {
		return err
	}
	for i, s := range plan.servers() {
		r.FullSync = append(r.FullSync, FullSyncFigure{Server: s.Name, Fields: fields, Rounds: rounds[i], FullSyncRound: FullSyncRound{
			Seconds:    MedianOf(rounds[i], func(r FullSyncRound) float64 { return r.Seconds }),
			CPU:        MedianOf(rounds[i], func(r FullSyncRound) float64 { return r.CPU }),
			ValueBytes: MedianOf(rounds[i], func(r FullSyncRound) float64 { return r.ValueBytes }),
			PeakBytes:  MedianOf(rounds[i], func(r FullSyncRound) float64 { return r.PeakBytes }),
		}})
	}
	return nil
}

// fullSync starts a server, and makes it a replica of the primary until it has the hash.
func fullSync(ctx context.Context, primary *process, s Server, fields uint64) (r FullSyncRound, err error) {
	replica, err := start(ctx, s)
	if err != nil {
		return r, err
	}
	defer replica.stop()
	c, err := replica.control(ctx)
	if err != nil {
		return r, err
	}
	defer c.Close()
	host, port, err := net.SplitHostPort(primary.target.Address)
	if err != nil {
		return r, err
	}
	// Where the system does not tell CPU time and resident memory, their figures stay 0.
	residentBefore, _ := processResident(replica.pid)
	cpuBefore, _ := generator.ProcessCPU(replica.pid)
	began := time.Now()
	if _, err := c.Do("REPLICAOF", host, port); err != nil {
		return r, err
	}
	for status := ""; status != "up"; {
		if time.Since(began) > controlTimeout {
			return r, fmt.Errorf("the full sync has not ended within %v", controlTimeout)
		}
		if err := generator.Sleep(ctx, snapshotPoll); err != nil {
			return r, err
		}
		link, err := infoFields(c, "replication")
		if err != nil {
			return r, err
		}
		status = link["master_link_status"]
	}
	r.Seconds = time.Since(began).Seconds()
	cpu, _ := generator.ProcessCPU(replica.pid)
	peak, _ := processPeak(replica.pid)
	r.CPU, r.PeakBytes = (cpu - cpuBefore).Seconds(), float64(peak-residentBefore)
	if length, err := c.Do("HLEN", "large"); err != nil || uint64(length.Int) != fields {
		return r, fmt.Errorf("the hash has %d of %d fields: %v", length.Int, fields, err)
	}
	usage, err := c.Do("MEMORY", "USAGE", "large", "SAMPLES", "0")
	r.ValueBytes = float64(usage.Int)
	return r, err
}

func judgeFullSync(figures []FullSyncFigure, subject string) []Bar {
	at := slices.IndexFunc(figures, func(f FullSyncFigure) bool { return f.Server == subject })
	peer := Least(figures, PeersOf(subject), func(f FullSyncFigure) (string, float64) { return f.Server, f.Seconds })
	if at < 0 || peer.Server == "" {
		return nil
	}
	f := figures[at]
	name := fmt.Sprintf("full sync of a hash of %s fields", numfmt.Count(float64(f.Fields)))
	duration := Bar{Measure: name + ": time", Target: "≤ 1 × a replica that is Redis",
		Measured: fmt.Sprintf("%.2f × (%.2f s)", f.Seconds/peer.Seconds, f.Seconds), Verdict: verdict(f.Seconds <= peer.Seconds)}
	memory := Bar{Measure: name + ": peak memory", Target: fmt.Sprintf("≤ %d × the value", fullSyncPeakMax), Measured: "–", Verdict: NotMeasured}
	if f.PeakBytes > 0 && f.ValueBytes > 0 {
		memory.Measured, memory.Verdict = fmt.Sprintf("%.2f ×", f.PeakBytes/f.ValueBytes), verdict(f.PeakBytes <= fullSyncPeakMax*f.ValueBytes)
	}
	return []Bar{duration, memory}
}
