package server_test

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// absentNames are the names of Redis 8.8 and Valkey 9.1 that HyperKV lacks on purpose, by the reason.
// A name may have the wildcard *. Its first word says where the judges have it; see namesOf.
var absentNames = map[string][]string{
	"this version has no arrays": {
		"command ARCOUNT", "command ARDEL", "command ARDELRANGE", "command ARGET", "command ARGETRANGE", "command ARGREP",
		"command ARINFO", "command ARINSERT", "command ARLASTITEMS", "command ARLEN", "command ARMGET", "command ARMSET",
		"command ARNEXT", "command AROP", "command ARRING", "command ARSCAN", "command ARSEEK", "command ARSET",
	},
	"this version has no vector sets": {
		"command VADD", "command VCARD", "command VDIM", "command VEMB", "command VGETATTR", "command VINFO", "command VISMEMBER",
		"command VLINKS", "command VRANDMEMBER", "command VRANGE", "command VREM", "command VSETATTR", "command VSIM",
	},
	"Lua is the only scripting engine": {
		"info scripting-engines",
	},
	"clients would take the server for Valkey; server_name and hyperkv_version say what it is": {
		"info server valkey_version", "info server valkey_release_stage",
	},
	"only the judges' own slot migration has these": {
		"info memory mem_cluster_slot_*", "info persistence slot_migration_fork_in_progress", "info stats total_net_cluster_slot_*",
	},
	"these commands serve the judges' own slot migration, and answer what to do instead whatever their options are": {
		"option CLUSTER|MIGRATESLOTS *", "option CLUSTER|MIGRATION *", "option CLUSTER|SYNCSLOTS *",
	},
	"Redis decides the reply, and calls this number subexpiry": {
		"info keyspace db0 keys_with_volatile_items",
	},
	"CLUSTER INFO has these fields": {
		"info cluster-info",
	},
	"these measure one main thread with helper threads; HyperKV has several equal event loops": {
		"info cpu used_active_time_main_thread", "info stats eventloop_*", "info stats instantaneous_eventloop_*",
		"info stats io_threaded_accept_processed", "info stats io_threaded_freed_objects", "info stats io_threaded_poll_processed",
		"info stats io_threaded_total_prefetch_*", "info stats total_client_processing_events", "info server clients_hz",
	},
	"no counter for these is kept on the path of every command": {
		"info clients active_clients", "info stats avg_pipeline_length*",
	},
	"these describe the judges' allocator, hash tables and reply buffers": {
		"info memory allocator_muzzy", "info memory mem_overhead_db_hashtable_rehashing",
		"info memory mem_clients_normal_shared", "info memory mem_clients_normal_unshared",
	},
	"these describe expiry by sampling; HyperKV deletes by a timer, and INFO hyperkv has its lag": {
		"info stats expired_keys_active", "info stats expired_subkeys_active", "info stats expired_keys_with_volatile_items_stale_perc",
	},
	"there is no dual-channel replication": {
		"info replication replicas_waiting_psync",
	},
}

// Every command, option, setting, and field of INFO and CLIENT LIST of the judges is in HyperKV, or in absentNames.
func TestHasTheNamesOfTheJudges(t *testing.T) {
	theirs := namesOf(t, testkit.Connect(t, testkit.StartRedis8(t)))
	maps.Copy(theirs, namesOf(t, testkit.Connect(t, testkit.StartValkey9(t))))
	network, addr := inProcess(t, testkit.ServerOptions{Shards: 2})
	ours := namesOf(t, testkit.ConnectTo(t, network, addr))

	var missing []string
	for name, parent := range theirs {
		_, has := ours[name]
		// What belongs to a missing command or section is missing with it.
		if _, hasParent := ours[parent]; !has && (parent == "" || hasParent) {
			missing = append(missing, name)
		}
	}
	slices.Sort(missing)
	for _, patterns := range absentNames {
		for _, pattern := range patterns {
			matches := func(name string) bool {
				matches, _ := path.Match(pattern, name) // a bad pattern matches nothing, which fails below
				return matches
			}
			before := len(missing)
			if missing = slices.DeleteFunc(missing, matches); len(missing) == before {
				t.Errorf("%q is not missing: take it out of absentNames", pattern)
			}
			for name := range ours {
				if matches(name) {
					t.Errorf("%q in absentNames covers %q, which HyperKV has", pattern, name)
				}
			}
		}
	}
	if len(missing) > 0 {
		t.Errorf("add these names, or list them in absentNames with the reason:\n%s", strings.Join(missing, "\n"))
	}
}

// names maps each name of a server to the name that it belongs to, or to "".
type names map[string]string

// namesOf asks a server for its names: "command CLIENT|KILL", "option XADD NOMKSTREAM",
// "setting maxmemory", "info memory", "info memory used_memory", "info keyspace db0 avg_ttl" and "client laddr".
func namesOf(t *testing.T, conn *testkit.Conn) names {
	t.Helper()
	all := names{}
	all.addCommands(testkit.Must(t, conn, "COMMAND", "DOCS"), "")
	for setting := range pairsOf(testkit.Must(t, conn, "CONFIG", "GET", "*")) {
		all["setting "+setting] = ""
	}
	// A slow SET gives the sections about keys and about commands their lines.
	testkit.Must(t, conn, "CONFIG", "SET", "slowlog-log-slower-than", "0")
	testkit.Must(t, conn, "SET", "key", "value")
	all.addInfo(testkit.Must(t, conn, "INFO", "everything").Text())
	for field := range strings.FieldsSeq(testkit.Must(t, conn, "CLIENT", "INFO").Text()) {
		name, _, _ := strings.Cut(field, "=")
		all["client "+name] = ""
	}
	for _, known := range []string{
		"command CLIENT|KILL", "option XADD NOMKSTREAM", "setting maxmemory",
		"info memory used_memory", "info commandstats cmdstat_set calls", "client laddr",
	} {
		if _, ok := all[known]; !ok {
			t.Fatalf("%q is not among the %d names that were read", known, len(all))
		}
	}
	return all
}

func (all names) addCommands(docs resp.Value, parent string) {
	for command, doc := range pairsOf(docs) {
		command = strings.ToUpper(command)
		all["command "+command] = parent
		all.addOptions(pairsOf(doc)["arguments"], command)
		all.addCommands(pairsOf(doc)["subcommands"], "command "+command)
	}
}

func (all names) addOptions(arguments resp.Value, command string) {
	for _, argument := range arguments.Elems {
		facts := pairsOf(argument)
		if token, ok := facts["token"]; ok && token.Text() != "" {
			all["option "+command+" "+strings.ToUpper(token.Text())] = "command " + command
		}
		all.addOptions(facts["arguments"], command)
	}
}

// perCommand matches the INFO fields that depend on which commands a server has run. Those of SET stand for all.
var perCommand = regexp.MustCompile(`^(cmdstat|errorstat|latency_percentiles_usec)_`)

func (all names) addInfo(info string) {
	section := ""
	for line := range strings.SplitSeq(info, "\r\n") {
		if title, ok := strings.CutPrefix(line, "# "); ok {
			section = "info " + strings.ReplaceAll(strings.ToLower(title), " ", "-")
			all[section] = ""
		} else if field, value, ok := strings.Cut(line, ":"); ok && (!perCommand.MatchString(field) || strings.HasSuffix(field, "_set")) {
			all.addInfoField(section, field, value)
		}
	}
}

// addInfoField adds a field, and the names in a value such as keys=1,expires=0.
func (all names) addInfoField(section, field, value string) {
	field = section + " " + field
	all[field] = section
	for part := range strings.SplitSeq(value, ",") {
		if name, _, ok := strings.Cut(part, "="); ok {
			all[field+" "+name] = field
		}
	}
}

// pairsOf reads a map as RESP2 flattens it.
func pairsOf(v resp.Value) map[string]resp.Value {
	pairs := map[string]resp.Value{}
	for i := 0; i+1 < len(v.Elems); i += 2 {
		pairs[v.Elems[i].Text()] = v.Elems[i+1]
	}
	return pairs
}
