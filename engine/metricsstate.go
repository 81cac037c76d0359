package engine

import (
	"fmt"
	"time"

	"hyperkv/shard"
)

// keeping writes how log and snapshots stand.
func (m metricsWriter) keeping(e *Engine, stats *shard.Stats) {
	state, _ := e.DurabilityState()
	shots := &state.Snapshots
	_, loading := e.Loading()
	m.flag("hyperkv_loading", "Whether a dataset is being loaded.", loading)
	m.flag("hyperkv_writes_refused", "Whether writes are refused because they cannot be kept.", e.writesRefused.Load() != nil || e.siteRefusal.Load() != nil || e.DiskIsFull())
	m.flag("hyperkv_log_enabled", "Whether writes are kept in a log.", state.Log)
	m.single("hyperkv_log_bytes", "gauge", "The size of the log.", float64(state.Bytes))
	m.single("hyperkv_log_delayed_syncs_total", "counter", "Times that writes have waited because the disk was behind.", float64(state.Delayed))
	m.flag("hyperkv_snapshot_failing", "Whether the last snapshot that was tried has failed.", shots.LastError != nil)
	last := shots.Last
	if last.IsZero() {
		last = e.started
	}
	m.single("hyperkv_snapshot_age_seconds", "gauge", "Time since the last snapshot, or since the start.", time.Since(last).Seconds())
	var interval time.Duration
	if e.SnapshotsEnabled() {
		interval = e.Params.Duration("snapshot_interval")
	}
	m.single("hyperkv_snapshot_interval_seconds", "gauge", "How often a dataset that changes gets a snapshot, 0 if not by the clock.", interval.Seconds())
	m.single("hyperkv_snapshot_missing_changes", "gauge", "Changes that the last snapshot does not have.", float64(stats.Dirty-min(shots.Dirty, stats.Dirty)))
}

// replication writes how the server stands with its primary and its replicas.
func (m metricsWriter) replication(e *Engine) {
	s := e.ReplicationState()
	m.family("hyperkv_primary_link_up", "gauge", "Whether a replica follows its primary. Only replicas have it.")
	if s.Replica {
		m.value("hyperkv_primary_link_up", "", oneIf(s.Link == "connected"))
	}
	m.family("hyperkv_replica_diverged", "gauge", "Whether a replica lacks writes of its primary that it could not apply. Only replicas have it.")
	if s.Replica {
		m.value("hyperkv_replica_diverged", "", oneIf(s.FailedWrites > 0))
	}
	m.single("hyperkv_replica_failed_writes_total", "counter", "Writes of a primary that could not be applied.", float64(s.LeftOut))
	var silent time.Duration
	var behind int64
	for _, r := range s.Replicas {
		if r.State == "online" {
			silent, behind = max(silent, r.Lag), max(behind, s.Position-r.Position)
		}
	}
	m.single("hyperkv_replicas", "gauge", "Replicas that are connected.", float64(len(s.Replicas)))
	m.single("hyperkv_replica_silent_seconds", "gauge", "The longest time since a replica has said how far it is.", silent.Seconds())
	m.single("hyperkv_replica_lag_bytes", "gauge", "The most of the stream that a replica has not confirmed.", float64(behind))
	m.single("hyperkv_replica_full_syncs_total", "counter", "Snapshots that replicas have needed.", float64(s.FullSyncs))
}

// certificates writes when those in force expire.
func (m metricsWriter) certificates(e *Engine) {
	const name = "hyperkv_certificate_expiry_timestamp_seconds"
	m.family(name, "gauge", "When a certificate of TLS expires.")
	write := func(kind string, c Certificate) {
		if c.Serial != "" {
			m.value(name, fmt.Sprintf("kind=%q", kind), float64(c.Expires.Unix()))
		}
	}
	all := e.Certificates()
	write("server", all.Server)
	write("client", all.Client)
	write("ca", all.CA)
}

func (m metricsWriter) flag(name, help string, yes bool) { m.single(name, "gauge", help, oneIf(yes)) }

func oneIf(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}
