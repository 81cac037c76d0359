package comparison

import (
	"context"
	"fmt"
	"slices"
	"strconv"
)

// A shardedLogCase is SET in pipelines with the AOF on, where HyperKV has a given number of shards.
type shardedLogCase struct {
	shards int
	cpuMax float64
}

var shardedLogCases = []shardedLogCase{{2, 0.6}, {16, 0.65}, {64, 0.7}}

func (c shardedLogCase) name() string {
	return fmt.Sprintf("SET, AOF on, %d shards, pipeline 16", c.shards)
}

// compareShardedLog measures the shardedLogCases. Redis and Valkey have no shards, so each of them
// runs once in a round, and its figure stands in all rows.
func compareShardedLog(ctx context.Context, plan Plan, r *Comparison) error {
	if plan.Subject.Brand != HyperKV {
		r.Notes = append(r.Notes, "The AOF at 2 to 64 shards needs HyperKV as the subject.")
		return nil
	}
	variant := func(s Server, c shardedLogCase) Server {
		if s.Brand == HyperKV {
			s.Name = fmt.Sprintf("%s, %d shards", s.Name, c.shards)
			s.Args = append(slices.Clone(s.Args), "--worker-threads", strconv.Itoa(c.shards))
		}
		return s
	}
	var servers []Server
	for i, c := range shardedLogCases {
		for _, s := range plan.servers() {
			if i == 0 || s.Brand == HyperKV {
				servers = append(servers, variant(s, c))
			}
		}
	}
	measured, err := takeLogTurns(ctx, plan, servers, []logCase{{name: "SET, AOF on, pipeline 16", policy: "everysec", pipeline: 16}})
	if err != nil {
		return err
	}
	if r.Durability == nil {
		r.Durability = &Durability{}
	}
	for _, c := range shardedLogCases {
		row := SpeedCase{Name: c.name(), Op: measured[0].Op, Pipeline: measured[0].Pipeline}
		for _, s := range plan.servers() {
			f := *FigureOf(measured[0], variant(s, c).Name)
			f.Server = s.Name
			row.Figures = append(row.Figures, f)
		}
		r.Durability.Log = append(r.Durability.Log, row)
	}
	return nil
}

// judgeShardedLog holds each row against the peers, and the most shards against the fewest.
func judgeShardedLog(rows []SpeedCase, subject string) (bars []Bar) {
	own := map[int]*SpeedFigure{}
	for _, c := range shardedLogCases {
		for _, row := range rows {
			if row.Name == c.name() {
				bars = append(bars, judgeCPU(row, subject, c.cpuMax))
				own[c.shards] = FigureOf(row, subject)
			}
		}
	}
	if len(bars) == 0 {
		return nil
	}
	return append(bars, manyShards.judge("SET, AOF on, pipeline 16", own[manyShards.few], own[manyShards.many]))
}
