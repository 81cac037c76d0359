package doctor

import (
	"context"
	"time"

	"hyperkv/cluster/node"
)

// clocksApartMax is how far two clocks may be apart before it is said. From node.ClockOffMax on, servers act on it.
const clocksApartMax = time.Second

const keepClocks = "Run chrony or systemd-timesyncd on all machines; \"timedatectl\" shows whether a clock is synchronized."

// checkClock compares the clocks that it can read with each other. It asks no time server.
func checkClock(_ context.Context, e *exam, f *findings) {
	if e.server == nil && e.process == nil {
		skipElsewhere(e, f)
		return
	}
	if e.process != nil {
		checkOwnClock(e, f)
	}
	if e.server == nil {
		f.otherwise("The kernel reports nothing wrong with the clock.")
		return
	}
	s := e.server
	if s.ahead.Abs()-s.doubt > clocksApartMax {
		f.add(Warning, "The server's clock is %s this machine's clock. Expiry times that clients compute, as for EXPIREAT, are off by that much.", relative(s.ahead)).advise(keepClocks)
	}
	compared := 0
	for _, p := range e.others {
		if p.server == nil || p.server.info["server_time_usec"] == "" {
			continue
		}
		compared++
		ahead := p.server.ahead - s.ahead
		if apart := ahead.Abs() - s.doubt - p.server.doubt; apart > node.ClockOffMax {
			f.add(Problem, "The clock of %s is %s the server's clock. Keys expire at the wrong time.", p.name, relative(ahead)).advise(keepClocks)
		} else if apart > clocksApartMax {
			f.add(Warning, "The clock of %s is %s the server's clock. Keys expire that much earlier on one of them.", p.name, relative(ahead)).advise(keepClocks)
		}
	}
	if e.cluster != nil {
		for _, n := range e.cluster.Topology.Nodes {
			if e.cluster.Reports[n.ID].ClockOff {
				f.add(Problem, "The clock of %s is off by more than %v, so that node cannot be a leader.", nodeName(n.ID), node.ClockOffMax).advise(keepClocks)
			}
		}
	}
	var early int64
	for _, n := range e.nodes {
		early += n.info.number("crdt_early_frames_total")
	}
	if early > 0 {
		f.add(Warning, "Writes from other sites have arrived %s with a timestamp over 5 s in the future. "+
			"The site whose clock is ahead wins conflicts. Its clients see keys expire early, and the TTLs that it sets last longer at the other sites.", count(early, "time")).advise(keepClocks)
	}
	f.otherwise("The server's clock is within %v of this machine%s.", clocksApartMax, andPeers(compared))
}

func checkOwnClock(e *exam, f *findings) {
	if kept, err := e.Machine.ClockKept(); err == nil && !kept {
		level := Note
		if c := e.settings; len(e.others) > 0 || c != nil && (c.EnableClustering || c.Text("site_peers")+c.Text("replicaof") != "") {
			level = Warning
		}
		f.add(level, "This machine's clock is not synchronized (NTP). Keys expire by this clock, and peers must agree with it.").advise(keepClocks)
	}
	const sources = "sys/devices/system/clocksource/clocksource0/"
	if source := e.Machine.text(sources + "current_clocksource"); source == "hpet" || source == "acpi_pm" {
		f.add(Note, "The clock source is %s, which is slow to read, and the server times its commands.", source).
			advise("Choose tsc or kvm-clock, if /%savailable_clocksource has one.", sources)
	}
}

func relative(ahead time.Duration) string {
	if ahead < 0 {
		return ahead.Abs().Round(100*time.Millisecond).String() + " behind"
	}
	return ahead.Round(100*time.Millisecond).String() + " ahead of"
}
