package watch

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// historyMax is how many looks a Line goes back.
const historyMax = 300

// A history is the past of the figures.
type history struct {
	times   []int64
	figures []Figure
}

// add puts the past in front of the values of a look. What it has returned earlier stays as it is.
func (h *history) add(at time.Time, figures []Figure) ([]int64, []Figure) {
	from := max(len(h.times)+1-historyMax, 0)
	for i, past := range h.figures {
		for j, line := range past.Lines {
			figures[i].Lines[j].Values = slices.Concat(line.Values[from:], figures[i].Lines[j].Values)
		}
	}
	h.times, h.figures = slices.Concat(h.times[from:], []int64{at.UnixMilli()}), figures
	return h.times, h.figures
}

func line(name string, value float64) Line { return Line{name, []float64{math.Round(value*100) / 100}} }

// figures are always the same ones, with the same lines.
func (c *change) figures() []Figure {
	info, latency, errors := c.now.info, histogram{}, 0.0
	for _, command := range c.calls {
		errors += command.errors
		for end, calls := range command.latency {
			latency[end] += calls
		}
	}
	var (
		commands     = c.commandRate()
		p50, p99     = latency.percentile(50), latency.percentile(99)
		used, rss    = info.number("used_memory"), info.number("used_memory_rss")
		hits, misses = c.rate("keyspace_hits"), c.rate("keyspace_misses")
		cpu          = 100 * (c.rate("used_cpu_user") + c.rate("used_cpu_sys"))
		in, out      = c.rate("total_net_input_bytes"), c.rate("total_net_output_bytes")
		clients      = info.number("connected_clients")
		limit, keys  = "no limit", 0.0
	)
	if most := info.number("maxmemory"); most > 0 {
		used = countedMemory(info)
		limit = fmt.Sprintf("%.0f%% of %s", 100*used/most, bytes(most))
	}
	for _, db := range databasesOf(info) {
		keys += db.keys
	}
	figures := []Figure{
		{Title: "Commands", Text: rate(commands) + "/s", Note: rate(errors) + " errors/s",
			Unit: "count", Lines: []Line{line("commands/s", commands), line("errors/s", errors)}},
		{Title: "Latency p99", Text: micros(p99), Note: "median " + micros(p50), Problem: c.now.latencyProblem,
			Unit: "micros", Lines: []Line{line("p99", p99), line("median", p50)}},
		{Title: "Memory", Text: bytes(used), Note: limit + ", " + bytes(rss) + " resident",
			Unit: "bytes", Lines: []Line{line("used", used), line("resident", rss)}},
		{Title: "Hit rate", Text: percent(hitRate(hits, misses)), Note: rate(misses) + " misses/s",
			Unit: "percent", Lines: []Line{line("hits", hitRate(hits, misses))}},
		{Title: "CPU", Text: percent(cpu), Note: "100% is one core",
			Unit: "percent", Lines: []Line{line("CPU", cpu)}},
		{Title: "Network", Text: bytes(out) + "/s", Note: "sent; " + bytes(in) + "/s received",
			Unit: "bytes", Lines: []Line{line("out/s", out), line("in/s", in)}},
		{Title: "Keys", Text: count(keys), Note: rate(c.rate("expired_keys")) + " expired/s, " + rate(c.rate("evicted_keys")) + " evicted/s",
			Unit: "count", Lines: []Line{line("keys", keys)}},
		{Title: "Clients", Text: count(clients), Note: count(info.number("blocked_clients")) + " blocked, " + rate(c.rate("total_connections_received")) + " new/s",
			Unit: "count", Lines: []Line{line("connected", clients)}},
	}
	for i := range figures {
		f := &figures[i]
		if f.Problem = cmp.Or(c.now.problem, f.Problem); f.Problem != "" {
			f.Text, f.Note = none, ""
			for _, l := range f.Lines {
				l.Values[0] = Unknown
			}
		}
	}
	return figures
}

// countedMemory is the memory that the server holds against max_memory, for eviction and for OOM.
func countedMemory(info fields) float64 {
	if _, told := info["used_memory_counted"]; told {
		return info.number("used_memory_counted")
	}
	return info.number("used_memory") - info.number("mem_not_counted_for_evict") // a Redis, or an older HyperKV
}

// rowsMax bounds the rows of a ranking.
const rowsMax = 10

func (c *change) commands() Panel {
	p := Panel{ID: "commands", Title: "Commands", Note: "most frequent first", Problem: c.now.problem, Empty: "No commands at the moment.",
		Columns: []Column{words("Command"), bars("Calls/s"), minor(numbers("Mean")), numbers("p99"), minor(numbers("Errors/s"))}}
	slices.SortFunc(c.calls, func(a, b commandChange) int {
		return cmp.Or(cmp.Compare(b.calls+b.errors, a.calls+a.errors), cmp.Compare(a.name, b.name))
	})
	for _, command := range c.calls[:min(len(c.calls), rowsMax)] {
		errors := plain(rate(command.errors))
		if command.errors > 0 {
			errors.Tone = Warn
		} else if command.calls == 0 {
			break
		}
		p.add(plain(commandName(command.name)), bar(rate(command.calls), command.calls), plain(micros(share(command.micros, command.calls))),
			plain(micros(command.latency.percentile(99))), errors)
	}
	p.scaleBars()
	return p
}

// commandName is CONFIG GET for config|get.
func commandName(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "|", " ")) }

func (c *change) shards() Panel {
	p := Panel{ID: "shards", Title: "Shards", Note: "on this server", Problem: c.now.problem, Empty: "This server reports no shards.",
		Columns: []Column{words("Shard"), bars("Calls/s"), numbers("Keys"), minor(bars("Memory")), minor(numbers("Hit rate"))}}
	for i, s := range c.now.info.numbered("shard_") {
		was := c.before.info.line(fmt.Sprint("shard_", i))
		ops := c.rateOf(was, s, "ops")
		p.add(plain(fmt.Sprint(i)), bar(rate(ops), ops), plain(count(s.number("keys"))), bar(bytes(s.number("bytes")), s.number("bytes")),
			plain(percent(hitRate(c.rateOf(was, s, "hits"), c.rateOf(was, s, "misses")))))
	}
	p.scaleBars()
	return p
}

// facts say what a server is.
func facts(info fields) []string {
	if len(info) == 0 {
		return nil
	}
	all := []string{"version " + info["hyperkv_version"], "single server", "up " + span(info.number("uptime_in_seconds"))}
	if info["hyperkv_version"] == "" {
		all[0] = "Redis " + info["redis_version"]
	}
	switch {
	case info["cluster_enabled"] == "1":
		all[1] = "cluster node"
	case info["role"] == "slave":
		all[1] = "replica"
	case info.number("connected_slaves") > 0:
		all[1] = "primary"
	}
	if info["crdt_enabled"] == "1" {
		all = append(all, "site "+info["crdt_site_id"])
	}
	if backend := info["storage_backend"]; backend != "" && backend != "memory" {
		all = append(all, backend)
	}
	all = append(all, info["maxmemory_policy"])
	for i := range all {
		all[i] = Printable(all[i])
	}
	return all
}

// nearlyFull is the share of a limit from which on it is worth an alert.
const nearlyFull = 0.9

func alerts(info fields) (all []string) {
	when := func(so bool, text string) {
		if so {
			all = append(all, text)
		}
	}
	when(info["loading"] == "1", "Loading the dataset: "+percent(info.number("loading_loaded_perc"))+".")
	when(info["aof_last_write_status"] == "err", "The AOF cannot be written. See the server log.")
	when(info["rdb_last_bgsave_status"] == "err", "The last snapshot failed. See the server log.")
	when(info["disk_full"] == "1", "The disk is nearly full: writes that need more space are refused.")
	when(info["storage_failing"] == "1", "The storage backend is full or cannot be written: writes are refused.")
	when(info["master_link_status"] == "down", "The replication link to the primary is down.")
	when(info["replica_diverged"] == "1", "This replica has diverged: it could not apply some writes of its primary.")
	when(info["cluster_state"] == "fail", "Some slots of the cluster have no leader.")
	if why := whyNothingIsEvicted(info); why != "" && cmp.Or(info["storage_backend"], "memory") == "memory" {
		used := share(countedMemory(info), info.number("maxmemory"))
		when(used >= 1, "Memory is full and "+why+": writes that need memory are refused.")
		when(used >= nearlyFull && used < 1, "Memory is nearly full and "+why+": writes will be refused at max_memory.")
	}
	clients := share(info.number("connected_clients"), info.number("maxclients"))
	when(clients >= 1, "The number of clients is at max_connections: new connections are refused.")
	when(clients >= nearlyFull && clients < 1, "The number of clients is close to max_connections.")
	return all
}

// whyNothingIsEvicted is empty if the server has keys to evict.
func whyNothingIsEvicted(info fields) string {
	if policy := info["maxmemory_policy"]; policy == "noeviction" {
		return "eviction is off"
	} else if !strings.HasPrefix(policy, "volatile-") {
		return ""
	}
	for name := range info {
		if strings.HasPrefix(name, "db") && info.line(name).number("expires") > 0 {
			return ""
		}
	}
	return "the policy evicts only keys with a TTL, which none has"
}
