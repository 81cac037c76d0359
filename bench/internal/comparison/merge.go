package comparison

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

var errElsewhere = errors.New("it was measured on another machine, or with other servers")

// Merge puts what a later comparison has measured into an earlier one, in place of what that had, and judges
// all of it. Both were of the same servers on the same machine; only the subject may have become another version.
func Merge(earlier, later *Comparison) (*Comparison, error) {
	same := earlier.Environment.CPU == later.Environment.CPU && earlier.Environment.Cores == later.Environment.Cores &&
		earlier.Servers[0].Name == later.Servers[0].Name && (OnlyScaling(later) || slices.Equal(earlier.Servers[1:], later.Servers[1:]))
	if !same {
		return nil, errElsewhere
	}
	c := *earlier
	var topics []string
	note := func(topic Section, measured bool) {
		if measured {
			topics = append(topics, string(topic))
		}
	}
	caseName := func(s SpeedCase) string { return fmt.Sprint(s.Name, s.Op, s.Pipeline) }
	note(SectionSpeed, replaceRows(&c.Speed, later.Speed, caseName))
	note(SectionWorkloads, replaceRows(&c.Workloads, later.Workloads, caseName))
	note(SectionTool, replaceRows(&c.Tool, later.Tool, func(t ToolCase) string { return fmt.Sprint(t.Op, t.Pipeline) }))
	note(SectionShards, replaceRows(&c.Shards, later.Shards, caseName))
	note(SectionCollections, replaceRows(&c.Collections, later.Collections, caseName))
	note(SectionRedis8, replaceRows(&c.Redis8, later.Redis8, caseName))
	note(SectionDeletion, replaceRows(&c.Deletion, later.Deletion, func(f DeletionFigure) string { return f.Server + f.Name }))
	note(SectionMessages, replaceRows(&c.Messages, later.Messages, caseName))
	note(SectionScripts, replaceRows(&c.Scripts, later.Scripts, caseName))
	note(SectionTLS, replaceRows(&c.TLS, later.TLS, caseName))
	replaceRows(&c.Connections, later.Connections, func(r ConnectionRow) string { return r.Name }) // of the two before
	note(SectionIdle, replaceRows(&c.Idle, later.Idle, func(f IdleCPUFigure) string { return f.Server }))
	note(SectionMemory, replaceRows(&c.Memory, later.Memory, func(r MemoryRow) string { return fmt.Sprint(r.Name, r.Items) }))
	if later.Durability != nil {
		d := Durability{}
		if c.Durability != nil {
			d = *c.Durability
		}
		replaceRows(&d.Log, later.Durability.Log, caseName)
		if later.Durability.Keys > 0 {
			d.Keys, d.Snapshots, d.Recovery = later.Durability.Keys, later.Durability.Snapshots, later.Durability.Recovery
		}
		c.Durability = &d
		note(SectionDurability, true)
	}
	note(SectionStartup, replaceRows(&c.Startup, later.Startup, func(f StartupFigure) string { return f.Server }))
	note(SectionFill, replaceRows(&c.Fill, later.Fill, func(f FillFigure) string { return f.Server }))
	note(SectionFullSync, replaceRows(&c.FullSync, later.FullSync, func(f FullSyncFigure) string { return f.Server }))
	note(SectionCacheHits, replaceRows(&c.CacheHits, later.CacheHits, HitRowName))
	note(SectionCacheWrites, replaceRows(&c.CacheWrites, later.CacheWrites, caseName))
	note(SectionCacheLatency, replaceRows(&c.CacheLatency, later.CacheLatency, func(f EvictionLatency) string { return f.Server }))
	note(SectionCacheMemory, replaceRows(&c.CacheMemory, later.CacheMemory, func(f PeakFigure) string { return f.Server + f.Values }))
	note(SectionClusterSet, replaceRows(&c.Cluster.Set, later.Cluster.Set, caseName))
	note(SectionClusterGet, replaceRows(&c.Cluster.Get, later.Cluster.Get, caseName))
	note(SectionClusterSync, replaceRows(&c.Cluster.Sync, later.Cluster.Sync, caseName))
	c.Cluster.EtcdVersion = cmp.Or(later.Cluster.EtcdVersion, c.Cluster.EtcdVersion)
	note(SectionClusterIdle, replaceRows(&c.Cluster.Idle, later.Cluster.Idle, func(f IdleFigure) string { return f.Node }))
	rowName := func(r PauseRow) string { return r.Name }
	note(SectionClusterKill, replaceRows(&c.Cluster.Killed, later.Cluster.Killed, rowName))
	note(SectionClusterRestart, replaceRows(&c.Cluster.Planned, later.Cluster.Planned, rowName))
	c.Scaling = cmp.Or(later.Scaling, c.Scaling)
	note(SectionScaling, later.Scaling != nil)

	c.Notes = slices.DeleteFunc(slices.Clone(c.Notes), func(remark string) bool {
		return slices.ContainsFunc(topics, func(topic string) bool { return remark == failureNote(Section(topic)) })
	})
	for _, remark := range later.Notes {
		if !slices.Contains(c.Notes, remark) {
			c.Notes = append(c.Notes, remark)
		}
	}
	if len(topics) > 0 {
		c.Notes = append(c.Notes, fmt.Sprintf("Measured apart from the rest, on %s with %s, in %d rounds of %.3g s: %s.",
			later.Date, strings.TrimSpace(later.Servers[0].Name+" "+later.Servers[0].Version), later.Settings.Rounds, later.Settings.SecondsPerRun, strings.Join(topics, ", ")))
	}
	c.Bars = judge(&c)
	return &c, nil
}

// replaceRows puts later rows in the place of those with the same name, and behind them what is new. It says
// whether there were any.
func replaceRows[R any](rows *[]R, later []R, name func(R) string) bool {
	merged := slices.Clone(*rows)
	for _, row := range later {
		at := slices.IndexFunc(merged, func(r R) bool { return name(r) == name(row) })
		if at < 0 {
			merged = append(merged, row)
		} else {
			merged[at] = row
		}
	}
	*rows = merged
	return len(later) > 0
}
