package doctor

import (
	"cmp"
	"context"
	"fmt"

	"hyperkv/engine"
	"hyperkv/internal/openfiles"
	"hyperkv/internal/quantity"
)

// throttledPercent of its periods a cgroup may have run out of CPU time, once it has had periodsMin.
const (
	throttledPercent = 10
	periodsMin       = 100
)

// checkLimits looks at what the system allows the process.
func checkLimits(e *exam, f *findings) {
	p := e.process
	files := checkOpenFiles(e, f)
	for _, l := range []struct{ name, flag, unit, effect string }{
		{"address space", "-v", "LimitAS", "Commands then fail with OOM before max_memory is reached, a replica exits, and LMDB cannot grow."},
		{"data size", "-d", "LimitDATA", "Commands then fail with OOM before max_memory is reached, and a replica exits."},
		{"file size", "-f", "LimitFSIZE", "A larger snapshot, AOF or backend file cannot be written."},
	} {
		if soft, _ := p.limit(l.name); soft > 0 {
			f.add(Warning, "The %s of the process is limited to %s. %s", l.name, quantity.Bytes(soft), l.effect).
				advise("Remove the limit (ulimit %s unlimited, %s=infinity).", l.flag, l.unit)
		}
	}
	if most, ok := p.number("proc/sys/net/core/somaxconn"); ok && e.settings != nil && most < int64(e.settings.TCPBacklog) {
		f.add(Warning, "The kernel limits the accept queue to %d connections, and tcp_backlog is %d. In a burst of connections, the excess clients must retry.", most, e.settings.TCPBacklog).
			advise("As root, run \"sysctl -w net.core.somaxconn=%d\", and restart the server.", e.settings.TCPBacklog)
	}
	for _, dir := range p.cgroups("cpu") {
		stat := parseFields(p.text(dir+"/cpu.stat"), "\n", " ")
		if periods, throttled := stat.number("nr_periods"), stat.number("nr_throttled"); e.server != nil && periods >= periodsMin && 100*throttled > throttledPercent*periods {
			f.add(Warning, "The server's cgroup was CPU-throttled in %d %% of its periods. Throttling stalls all clients.", 100*throttled/periods).
				advise("Raise its quota (CPUQuota=, or the container's CPU limit), or lower worker_threads to that many cores.")
			break
		}
	}
	f.otherwise("%s, and no other limit is too low.", files)
}

// checkOpenFiles returns what it has seen.
func checkOpenFiles(e *exam, f *findings) string {
	have, hard := e.process.limit("open files")
	wanted := int64(e.Config.MaxConnections)
	settings := cmp.Or(e.settings, e.Config)
	files := openfiles.Server{Shards: engine.ShardCount(settings), Loops: engine.LoopCount(settings), Backend: settings.StorageBackend,
		OtherSites: settings.OtherSites()}
	if e.server == nil {
		have = hard // to which a start raises it
	} else if running := e.server.info.number("maxclients"); files.Clients(have) != running {
		wanted = running // and was not lowered to fit
	}
	if need := files.LimitFor(wanted); have > 0 && have < need {
		f.add(Warning, "Only %d open files are allowed, which is enough for %d clients and not for %d.", have, files.Clients(have), wanted).
			advise("Raise the limit to %d (ulimit -n %[1]d, LimitNOFILE=%[1]d) and restart the server, or lower max_connections.", need)
	}
	return fmt.Sprintf("%d open files are allowed", have)
}

// fullPercent of a limit is when it is about to be reached.
const fullPercent = 90

// checkConnections looks at how many more clients a server takes.
func checkConnections(_ context.Context, _ *exam, s *server, f *findings) {
	const advice = "Raise max_connections, or use connection pools. The timeout setting closes idle connections."
	connected, most := s.info.number("connected_clients"), s.info.number("maxclients")
	if 100*connected >= fullPercent*most {
		f.add(Warning, "%d of %d connections are in use.", connected, most).advise(advice)
	}
	if n := s.info.number("rejected_connections"); n > 0 {
		f.add(Warning, "The server has refused %s because of max_connections.", count(n, "connection")).advise(advice)
	}
	f.otherwise("%d of %d connections are in use.", connected, most)
}
