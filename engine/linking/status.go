package linking

import (
	"fmt"
	"io"
	"time"

	"hyperkv/engine"
)

// Status implements engine.Sites.
func (s *Site) Status() engine.SiteStatus {
	desks := s.desksNow()
	s.mu.Lock()
	sum := s.past
	s.mu.Unlock()
	partitions := 0
	for _, d := range desks {
		d.mu.Lock()
		sum.Add(d.status)
		d.mu.Unlock()
		partitions += d.partitions.Len()
	}
	status := engine.SiteStatus{Site: s.links.Site, Facts: []engine.Fact{
		fact("partitions", "Partitions that this server leads.", partitions),
		fact("partitions_unsettled", "Those of them with changes that are not settled.", sum.Unsettled),
		fact("partitions_awaited", "Those that have to be copied whole from another site.", sum.Awaited),
		fact("ledger_keys", "At most how many entries of the ledger wait for a collection of tombstones, of up to two for a key.", sum.Keys),
		fact("ledger_bytes", "Memory of the ledger.", sum.Bytes),
		fact("conflicts_total", "Writes to one string or member that had not seen each other.", sum.Conflicts),
		fact("type_conflicts_total", "Keys that sites had given different types.", sum.TypeConflicts),
		fact("early_frames_total", "Frames with changes whose time was more than 5 s ahead of this clock.", sum.Early),
		fact("transfers_total", "Partitions that were taken whole.", sum.Transfers),
		fact("divergences_total", "Partitions that differed from those of a site which had seen the same changes.", sum.Divergences),
		fact("refusals_total", "Changes of other sites that could not be made here.", sum.Failures),
	}}
	for _, p := range s.peers.current() {
		status.Peers = append(status.Peers, s.peerStatus(p.Site, desks, partitions))
	}
	return status
}

func fact[N int | int64 | uint64](name, help string, value N) engine.Fact {
	return engine.Fact{Name: name, Help: help, Value: int64(value)}
}

func (s *Site) peerStatus(site int, desks []*Desk, partitions int) engine.PeerStatus {
	linked, unconfirmed := 0, 0
	for _, d := range desks {
		d.mu.Lock()
		linked, unconfirmed = linked+d.peer(site).linked.Len(), unconfirmed+d.peer(site).unconfirmed
		d.mu.Unlock()
	}
	defer s.peers.lock()()
	p := &s.peers.all[site]
	status, connected := engine.PeerStatus{Site: site, State: "connecting", Trouble: p.trouble}, 0
	switch {
	case p.addresses == nil:
		status.State, status.Trouble = "unknown", "other sites name it, and site_peers does not"
	case p.paused:
		status.State, status.Trouble = "paused", ""
	case p.isRefused():
		status.State, status.Trouble = "no-room", p.refusal.Error()
	case recent(p.fullAt):
		status.State, status.Trouble = "full", "it has no room for the changes of this site"
	case linked == partitions:
		status.State, status.Trouble, connected = "connected", "", 1
	case p.leftBehind:
		status.State = "left-behind"
	}
	status.Facts = []engine.Fact{
		fact("connected", "Whether changes of all partitions can arrive from a site.", connected),
		fact("unconfirmed_partitions", "Partitions of which it has not reported to have all that this site has.", unconfirmed),
		fact("lag_milliseconds", "How old its last change was when that arrived, by the two clocks.", p.lagMillis.Load()),
		fact("silent_seconds", "For how long no site has heard it.", int64(time.Since(p.alive).Seconds())),
		fact("sent_bytes_total", "Bytes that were sent to it.", p.sent.Load()),
		fact("received_bytes_total", "Bytes that have come from it.", p.received.Load()),
	}
	return status
}

// WriteMetrics writes the status in the text format of Prometheus.
func (s *Site) WriteMetrics(w io.Writer) {
	status := s.Status()
	for _, f := range status.Facts {
		fmt.Fprintln(w, engine.IntroduceMetric(w, "crdt_"+f.Name, f.Help), f.Value)
	}
	if len(status.Peers) == 0 {
		return
	}
	for i, f := range status.Peers[0].Facts {
		name := engine.IntroduceMetric(w, "crdt_peer_"+f.Name, f.Help)
		for _, p := range status.Peers {
			fmt.Fprintf(w, "%s{site=\"%d\"} %d\n", name, p.Site, p.Facts[i].Value)
		}
	}
}
