//go:build cgo && unix && rocksdb

// The calls that the C interface of RocksDB lacks. native.go says what each is for.

#include "native.h"

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/listener.h>
#include <rocksdb/utilities/debug.h>
#include <rocksdb/version.h>

using rocksdb::BackgroundErrorReason;
using rocksdb::Status;

// These are in native.go.
extern "C" void hyperkvRocksDBLog(uintptr_t log, char *message);
extern "C" void hyperkvRocksDBCloseLog(uintptr_t log);

namespace {

// ResumableErrors lowers background errors from "fatal", which only a restart ends, to "hard", which DB::Resume ends.
// That is safe for a failed compaction, and for a flush or manifest that could not be written: RocksDB abandons the
// unfinished files, keeps the memtables, and starts a new manifest.
class ResumableErrors : public rocksdb::EventListener {
public:
	void OnBackgroundError(BackgroundErrorReason reason, Status *error) override {
		bool memtableFailed = reason == BackgroundErrorReason::kMemTable || reason == BackgroundErrorReason::kWriteCallback;
		bool resumable = reason == BackgroundErrorReason::kCompaction || (error->IsIOError() && !memtableFailed);
		if (resumable && error->severity() > Status::kHardError) {
			*error = Status(*error, Status::kHardError);
		}
	}

	// RocksDB's own recovery from a full disk is off: DB::Resume is refused while that runs, and it never ends if it
	// meets an error of another kind.
	void OnErrorRecoveryBegin(BackgroundErrorReason, Status, bool *automatic) override { *automatic = false; }
};

// ServerLog passes warnings and errors to a logger in Go.
class ServerLog : public rocksdb::Logger {
public:
	explicit ServerLog(uintptr_t log) : Logger(rocksdb::WARN_LEVEL), log(log) {}
	~ServerLog() override { hyperkvRocksDBCloseLog(log); }

	using Logger::Logv;
	void LogHeader(const char *, va_list) override {}
	void Logv(const char *format, va_list arguments) override {
		char message[1024]; // a longer one is cut
		vsnprintf(message, sizeof message, format, arguments);
		hyperkvRocksDBLog(log, message);
	}

private:
	const uintptr_t log;
};

char *errorText(const Status &status) { return status.ok() ? nullptr : strdup(status.ToString().c_str()); }

} // namespace

#define QUOTED(number) #number
#define VERSION(major, minor) QUOTED(major) "." QUOTED(minor)

const char *hyperkv_headers_version(void) { return VERSION(ROCKSDB_MAJOR, ROCKSDB_MINOR); }

char *hyperkv_library_version(void) { return strdup(rocksdb::GetRocksVersionAsString(false).c_str()); }

void hyperkv_make_errors_resumable(rocksdb_options_t *options) {
	options->rep.listeners.push_back(std::make_shared<ResumableErrors>());
	// A flush that was requested before the error may still be queued. Since 8.6.6 RocksDB drops that request during DB::Resume,
	// having left out Resume's own as a duplicate, and Resume waits for ever. No atomic flush is taken for a duplicate, and with
	// one column family it writes the same files. Before 8.6.6, it is the atomic flush that hangs after an error.
	options->rep.atomic_flush = ROCKSDB_MAJOR * 10000 + ROCKSDB_MINOR * 100 + ROCKSDB_PATCH >= 80606;
}

void hyperkv_log_to(rocksdb_options_t *options, uintptr_t log) { options->rep.info_log = std::make_shared<ServerLog>(log); }

char *hyperkv_list_blobs(rocksdb_t *db, const char *first, const char *last, size_t key_bytes, size_t versions_max, size_t *length) {
	const int blobIndexType = 0x11; // kTypeBlobIndex, which is part of the format of tables
	std::vector<rocksdb::KeyVersion> versions; // the newest of each key comes first
	std::string listed;
	if (rocksdb::GetAllKeyVersions(db->rep, rocksdb::Slice(first, key_bytes), rocksdb::Slice(last, key_bytes), versions_max, &versions).ok()) {
		for (size_t i = 0; i < versions.size(); i++) {
			const rocksdb::KeyVersion &v = versions[i];
			bool newest = i == 0 || versions[i - 1].user_key != v.user_key;
			if (newest && v.type == blobIndexType && v.user_key.size() == key_bytes && v.value.size() <= UINT8_MAX) {
				listed.append(v.user_key).append(1, static_cast<char>(v.value.size())).append(v.value);
			}
		}
	}
	char *copy = static_cast<char *>(malloc(listed.size()));
	*length = copy == nullptr ? 0 : listed.copy(copy, listed.size());
	return copy;
}

void hyperkv_keep_files(rocksdb_t *db) { db->rep->DisableFileDeletions().PermitUncheckedError(); }

char *hyperkv_live_files(rocksdb_t *db, uint64_t *manifest_bytes) {
	std::vector<std::string> names;
	std::string joined;
	if (db->rep->GetLiveFiles(names, manifest_bytes, false).ok()) {
		for (const std::string &name : names) {
			joined += "/" + name;
		}
	}
	return strdup(joined.c_str());
}

char *hyperkv_resume(rocksdb_t *db) { return errorText(db->rep->Resume()); }

char *hyperkv_compact(rocksdb_t *db, double blob_share) {
	rocksdb::CompactRangeOptions options;
	options.exclusive_manual_compaction = false;
	options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
	options.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
	options.blob_garbage_collection_age_cutoff = blob_share;
	return errorText(db->rep->CompactRange(options, nullptr, nullptr));
}
