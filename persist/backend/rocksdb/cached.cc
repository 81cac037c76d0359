//go:build cgo && unix && rocksdb

// Reads that do not wait for the disk. RocksDB can confine a read to its own block cache, but knows nothing of the system's page
// cache, which has far more. So it is given files that pass RWF_NOWAIT to the kernel while their thread is in hyperkv_get_cached.

#include "native.h"

#if defined(__linux__) && defined(__LP64__)

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <string>

#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

namespace {

// noWait is RWF_NOWAIT, which older C libraries lack, as they do preadv2.
const long noWait = 0x8;

thread_local bool cachedOnly = false;

// File is a table or a blob file. RocksDB's own class does not show its descriptor.
class File : public rocksdb::FSRandomAccessFile {
public:
	File(const std::string &name, int fd) : name(name), fd(fd) {}
	~File() override { close(fd); }

	IOStatus Read(uint64_t offset, size_t n, const IOOptions &, rocksdb::Slice *result, char *scratch, IODebugContext *) const override {
		size_t done = 0;
		while (done < n) {
			iovec rest{scratch + done, n - done};
			long got = cachedOnly ? syscall(SYS_preadv2, fd, &rest, 1L, offset + done, 0L, noWait) : pread(fd, rest.iov_base, rest.iov_len, offset + done);
			if (got > 0) {
				done += got;
			} else if (got == 0) {
				break;
			} else if (int cause = errno; cause != EINTR) {
				*result = rocksdb::Slice(scratch, 0);
				return IOStatus::IOError("While pread offset " + std::to_string(offset) + " len " + std::to_string(n) + ": " + name, strerror(cause));
			}
		}
		*result = rocksdb::Slice(scratch, done);
		return IOStatus::OK();
	}

	// Prefetch and Hint are advice, so their errors do not count.
	IOStatus Prefetch(uint64_t offset, size_t n, const IOOptions &, IODebugContext *) override {
		if (!cachedOnly) {
			readahead(fd, offset, n);
		}
		return IOStatus::OK();
	}

	void Hint(AccessPattern pattern) override {
		if (pattern == kNormal || pattern == kRandom || pattern == kSequential) {
			posix_fadvise(fd, 0, 0, pattern == kRandom ? POSIX_FADV_RANDOM : pattern == kSequential ? POSIX_FADV_SEQUENTIAL : POSIX_FADV_NORMAL);
		}
	}

private:
	const std::string name;
	const int fd;
};

class Files : public rocksdb::FileSystemWrapper {
public:
	Files() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}

	const char *Name() const override { return "HyperKVFiles"; }

	IOStatus NewRandomAccessFile(const std::string &name, const rocksdb::FileOptions &options, std::unique_ptr<rocksdb::FSRandomAccessFile> *file,
	                             IODebugContext *debug) override {
		if (cachedOnly) { // RocksDB remembers no failure to open a file
			return IOStatus::IOError(name, "it is not open");
		}
		int fd = open(name.c_str(), O_RDONLY | O_CLOEXEC);
		if (fd >= 0) {
			file->reset(new File(name, fd));
			return IOStatus::OK();
		}
		int cause = errno;
		if (cause == EINTR) {
			return NewRandomAccessFile(name, options, file, debug);
		}
		std::string act = "While open a file for random read: " + name;
		return cause == ENOENT ? IOStatus::PathNotFound(act, strerror(cause)) : IOStatus::IOError(act, strerror(cause));
	}
};

} // namespace

void hyperkv_allow_cached_reads(rocksdb_options_t *options) {
	static rocksdb::Env *env = rocksdb::NewCompositeEnv(std::make_shared<Files>()).release(); // it has to outlast every database
	options->rep.env = env;
}

hyperkv_value hyperkv_get_cached(rocksdb_t *db, const rocksdb_readoptions_t *options, const char *key, size_t key_bytes) {
	hyperkv_value value{};
	char *failure = nullptr;
	cachedOnly = true;
	value.slice = rocksdb_get_pinned(db, options, key, key_bytes, &failure);
	cachedOnly = false;
	free(failure);
	if (value.slice != nullptr) {
		value.data = const_cast<char *>(rocksdb_pinnableslice_value(value.slice, &value.length));
	}
	return value;
}

#else

void hyperkv_allow_cached_reads(rocksdb_options_t *) {}

hyperkv_value hyperkv_get_cached(rocksdb_t *, const rocksdb_readoptions_t *, const char *, size_t) { return {}; }

#endif
