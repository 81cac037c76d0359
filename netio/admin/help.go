package admin

import (
	"bufio"
	"bytes"
	"io"
	"strings"

	"github.com/VictoriaMetrics/metrics"
)

// help says what the library's metrics mean, for which it writes no text.
var help = map[string]string{
	"go_cgo_calls_count":                            "Calls from Go to C.",
	"go_cpu_count":                                  "Processors of the machine.",
	"go_gc_cpu_seconds_total":                       "Processor time of the garbage collector.",
	"go_gc_duration_seconds":                        "Pauses of the garbage collector.",
	"go_gc_forced_count":                            "Collections that the program has asked for.",
	"go_gc_mark_assist_cpu_seconds_total":           "Processor time for which goroutines had to help the garbage collector.",
	"go_gc_pauses_seconds":                          "Pauses in which the garbage collector stopped everything.",
	"go_gomaxprocs":                                 "Processors that Go code uses at the moment; it follows the load.",
	"go_goroutines":                                 "Goroutines that there are.",
	"go_info":                                       "Version of Go.",
	"go_info_ext":                                   "How Go has built the program.",
	"go_memlimit_bytes":                             "Limit of the Go runtime's memory (GOMEMLIMIT).",
	"go_memstats_alloc_bytes":                       "Bytes of objects in the Go heap; the dataset is not there.",
	"go_memstats_alloc_bytes_total":                 "Bytes that were ever allocated in the Go heap.",
	"go_memstats_buck_hash_sys_bytes":               "Bytes for the tables of memory profiles.",
	"go_memstats_frees_total":                       "Objects that were freed in the Go heap.",
	"go_memstats_gc_cpu_fraction":                   "Share of the processor time that the garbage collector has used.",
	"go_memstats_gc_sys_bytes":                      "Bytes for what the garbage collector keeps.",
	"go_memstats_heap_alloc_bytes":                  "Bytes of objects in the Go heap.",
	"go_memstats_heap_idle_bytes":                   "Bytes of the Go heap in which there is nothing.",
	"go_memstats_heap_inuse_bytes":                  "Bytes of the Go heap in which there is something.",
	"go_memstats_heap_objects":                      "Objects in the Go heap.",
	"go_memstats_heap_released_bytes":               "Bytes of the Go heap that were given back to the system.",
	"go_memstats_heap_sys_bytes":                    "Bytes that the system has reserved for the Go heap.",
	"go_memstats_last_gc_time_seconds":              "When the last collection ended, in Unix time.",
	"go_memstats_lookups_total":                     "Lookups of pointers; always 0.",
	"go_memstats_mallocs_total":                     "Objects that were ever allocated in the Go heap.",
	"go_memstats_mcache_inuse_bytes":                "Bytes of the processors' caches that are in use.",
	"go_memstats_mcache_sys_bytes":                  "Bytes for the processors' caches.",
	"go_memstats_mspan_inuse_bytes":                 "Bytes for the records of the heap's pages that are in use.",
	"go_memstats_mspan_sys_bytes":                   "Bytes for the records of the heap's pages.",
	"go_memstats_next_gc_bytes":                     "Size of the Go heap at which the next collection begins.",
	"go_memstats_other_sys_bytes":                   "Bytes for everything else in the Go runtime.",
	"go_memstats_stack_inuse_bytes":                 "Bytes of stacks that are in use.",
	"go_memstats_stack_sys_bytes":                   "Bytes for stacks.",
	"go_memstats_sys_bytes":                         "Bytes that the Go runtime has from the system; the dataset is not in them.",
	"go_mutex_wait_seconds_total":                   "Time that goroutines have waited for locks.",
	"go_sched_latencies_seconds":                    "How long goroutines that could run have waited for a processor.",
	"go_scavenge_cpu_seconds_total":                 "Processor time for giving memory back to the system.",
	"go_threads":                                    "Threads that Go has made.",
	"process_cgroup_cpu_throttled_seconds_total":    "Time for which the limit of its cgroup has kept the process from running.",
	"process_cpu_seconds_system_total":              "Processor time of the process in the kernel.",
	"process_cpu_seconds_total":                     "Processor time of the process.",
	"process_cpu_seconds_user_total":                "Processor time of the process in its own code.",
	"process_io_read_bytes_total":                   "Bytes that the process has read, from files and otherwise.",
	"process_io_read_syscalls_total":                "Calls of the system to read.",
	"process_io_storage_read_bytes_total":           "Bytes that came from disks for the process.",
	"process_io_storage_written_bytes_total":        "Bytes that went to disks for the process.",
	"process_io_write_syscalls_total":               "Calls of the system to write.",
	"process_io_written_bytes_total":                "Bytes that the process has written, to files and otherwise.",
	"process_major_pagefaults_total":                "Pages that had to be read from a disk.",
	"process_max_fds":                               "How many files and connections may be open.",
	"process_minor_pagefaults_total":                "Pages that were found or made in memory.",
	"process_num_threads":                           "Threads of the process.",
	"process_open_fds":                              "Files and connections that are open.",
	"process_pressure_cpu_stalled_seconds_total":    "Time in which everything waited for a processor.",
	"process_pressure_cpu_waiting_seconds_total":    "Time in which something waited for a processor.",
	"process_pressure_io_stalled_seconds_total":     "Time in which everything waited for a disk.",
	"process_pressure_io_waiting_seconds_total":     "Time in which something waited for a disk.",
	"process_pressure_memory_stalled_seconds_total": "Time in which everything waited for memory.",
	"process_pressure_memory_waiting_seconds_total": "Time in which something waited for memory.",
	"process_resident_memory_anon_bytes":            "Resident memory that belongs to no file: the dataset is there.",
	"process_resident_memory_bytes":                 "Memory of the machine that the process occupies.",
	"process_resident_memory_file_bytes":            "Resident memory that belongs to files.",
	"process_resident_memory_peak_bytes":            "Most memory of the machine that the process has occupied.",
	"process_resident_memory_shared_bytes":          "Resident memory that is shared with other processes.",
	"process_start_time_seconds":                    "When the process has started, in Unix time.",
	"process_virtual_memory_bytes":                  "Addresses that the process has reserved.",
	"process_virtual_memory_peak_bytes":             "Most addresses that the process has reserved.",
}

// writeProcess writes what the process and the Go runtime say of themselves.
func writeProcess(w io.Writer) {
	var page bytes.Buffer
	metrics.WriteProcessMetrics(&page)
	metrics.WriteFDMetrics(&page)
	out := bufio.NewWriter(w)
	for line := range strings.Lines(page.String()) {
		line = strings.TrimSuffix(line, "\n")
		if name, ok := strings.CutPrefix(line, "# HELP "); ok {
			line = "# HELP " + name + " " + help[name]
		}
		_, _ = out.WriteString(line + "\n")
	}
	_ = out.Flush()
}
