//go:build cgo && unix && rocksdb

package rocksdb

import (
	"fmt"
	"log/slog"
	"math"
	"strings"

	"golang.org/x/sys/unix"

	"hyperkv/internal/openfiles"
)

const (
	memoryBytesDefault = 128 << 20
	memoryBytesMin     = 4 << 20
	// memtableBytesMax bounds how far Flushed is behind, which is two memtables at most.
	memtableBytesMax = 32 << 20
	// Memtables count towards Options.DiskBytes. So each is at most this part of those, unless that is less than memtableBytesMin.
	memtableDiskParts, memtableBytesMin = 32, 256 << 10
)

// A budget divides Options.MemoryBytes: two memtables, the cache, and a quarter for the buffers of compactions and for
// the files that are open. The locator may take a quarter more, but seldom needs over three bytes for each value.
type budget struct{ memtableBytes, cacheBytes, locatorBytes int64 }

func divide(memoryBytes, diskBytes int64) budget {
	if memoryBytes == 0 {
		memoryBytes = memoryBytesDefault
	}
	memoryBytes = max(memoryBytes, memoryBytesMin)
	memtableBytes := min(memoryBytes/4, memtableBytesMax)
	if diskBytes > 0 {
		memtableBytes = min(memtableBytes, max(diskBytes/memtableDiskParts, memtableBytesMin))
	}
	return budget{memtableBytes, memoryBytes*3/4 - 2*memtableBytes, memoryBytes / 4}
}

// uncachedFiles is how many files may be open beyond max_open_files: those that the reads under way keep open after
// the cache has dropped them. RocksDB itself deducts its lock, its manifest and the output of compactions.
const uncachedFiles = 40

// cachedFilesMax is max_open_files, which bounds tables and blob files together.
func cachedFilesMax() int64 {
	limit := unix.Rlimit{Cur: math.MaxInt32}
	_ = unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) // a limit that is not known counts as none
	return openfiles.RocksDB(int64(min(limit.Cur, math.MaxInt32))) - uncachedFiles
}

// newOptions returns the settings, as text because the C interface lacks calls for some. BenchmarkBackend weighs them.
func newOptions(b budget, create bool, log *slog.Logger) (dbOptions, error) {
	settings := []string{
		fmt.Sprint("create_if_missing=", create),
		fmt.Sprint("write_buffer_size=", b.memtableBytes), "max_write_buffer_number=2",
		"max_background_jobs=2", "bytes_per_sync=1048576",
		// Each shard of the cache of open files rounds its capacity up, so there are few.
		fmt.Sprint("max_open_files=", cachedFilesMax()), "table_cache_numshardbits=2",

		// A value that is read is seldom in a memtable. The blocks of a memtable are below the size that malloc maps anew each time.
		"memtable_prefix_bloom_size_ratio=0.02", "memtable_whole_key_filtering=true", "arena_block_size=65536",
		// An event loop may be the last to let go of a file, and must not wait for its deletion.
		"avoid_unnecessary_blocking_io=true",

		// Values of a usual size are in blob files, and records of the directory are not.
		"enable_blob_files=true", "min_blob_size=256", "blob_file_size=67108864",
		"enable_blob_garbage_collection=true", "blob_garbage_collection_age_cutoff=0", "blob_compaction_readahead_size=0",
		"compression=kLZ4Compression", "blob_compression_type=kLZ4Compression",

		// Without its values a memtable makes a small file, so many are merged at a time, into a small first level.
		"level_compaction_dynamic_level_bytes=true", "level0_file_num_compaction_trigger=8",
		fmt.Sprint("max_bytes_for_level_base=", b.memtableBytes), "target_file_size_base=16777216",
		// New numbers are the highest of their table. A file that has only one table's keys therefore overlaps no older file, and goes
		// down through the levels without being rewritten. A smaller first level would leave too many such files.
		"sst_partitioner_factory={id=SstPartitionerFixedPrefixFactory;length=1}",

		// Indexes and filters are in the cache, in small parts, so memory does not grow with the data. What is asked for
		// is nearly always there, so the last level needs no filter. Each read asks the filters of all first-level files, which
		// are therefore pinned. Newer versions of RocksDB would by default write a format of tables
		// that 7.8 calls corrupt.
		"optimize_filters_for_hits=true",
		fmt.Sprintf("block_based_table_factory={block_cache={capacity=%d;num_shard_bits=3};", b.cacheBytes) +
			"cache_index_and_filter_blocks=true;index_type=kTwoLevelIndexSearch;partition_filters=true;" +
			"pin_l0_filter_and_index_blocks_in_cache=true;filter_policy=bloomfilter:10:false;format_version=5}",

		"stats_dump_period_sec=0", "stats_persist_period_sec=0", fmt.Sprint("max_manifest_file_size=", manifestBytesMax),

		// Close flushes by itself, unless the folder has other data by then.
		"avoid_flush_during_shutdown=true",
	}
	options, err := parseOptions(strings.Join(settings, ";"))
	if err == nil {
		makeErrorsResumable(options)
		options.files = allowCachedReads(options)
		logTo(options, log)
	}
	return options, err
}
