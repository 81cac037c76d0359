//go:build cgo && unix && rocksdb

// Reads that do not wait for the disk. RocksDB can confine a read to its own block cache, but knows nothing of the system's page
// cache, which has far more. So it is given files that pass RWF_NOWAIT to the kernel while their thread is in hyperkv_get_cached.
// The blob files among them can also be read past RocksDB, for as long as RocksDB has them open.

#include "native.h"

#if defined(__linux__) && defined(__LP64__)

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <unordered_map>
#include <utility>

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

// A Step is one call of hyperkv_get_cached.
struct Step {
	bool mayWait, started;
};

thread_local Step *cachedOnly = nullptr;

// readInStep is pread, but waits for the disk at most once in a step. Otherwise it starts the read, and fails.
long readInStep(Step &step, int fd, char *buffer, size_t bytes, uint64_t offset) {
	iovec into{buffer, bytes};
	long got = syscall(SYS_preadv2, fd, &into, 1L, offset, 0L, noWait);
	if (got >= 0 || errno != EAGAIN) {
		return got;
	}
	if (std::exchange(step.mayWait, false)) {
		return pread(fd, buffer, bytes, offset);
	}
	posix_fadvise(fd, offset, bytes, POSIX_FADV_WILLNEED); // before Linux 5.9, the failed read has started nothing
	step.started = true;
	return -1;
}

// A Descriptor is closed by the last of its file and the reads that wait for the disk.
struct Descriptor {
	explicit Descriptor(int fd) : fd(fd) {}
	Descriptor(const Descriptor &) = delete;
	~Descriptor() { close(fd); }
	const int fd;
};

// OpenBlobFiles has the descriptors of the open blob files, by their numbers. RocksDB may open a file twice at the same time.
class OpenBlobFiles {
public:
	void add(uint64_t number, std::shared_ptr<Descriptor> descriptor) {
		std::unique_lock<std::shared_mutex> lock(mutex);
		descriptors.emplace(number, descriptor);
	}

	void remove(uint64_t number, int fd) {
		std::unique_lock<std::shared_mutex> lock(mutex);
		for (auto [at, end] = descriptors.equal_range(number); at != end; ++at) {
			if (at->second->fd == fd) {
				descriptors.erase(at);
				return;
			}
		}
	}

	// A read that does not wait keeps the lock, so that an event loop is never the one to close a deleted file.
	long read(uint64_t number, uint64_t offset, char *buffer, size_t bytes, bool wait) {
		std::shared_lock<std::shared_mutex> lock(mutex);
		auto at = descriptors.find(number);
		if (at == descriptors.end()) {
			return HYPERKV_NOT_OPEN;
		}
		if (wait) {
			std::shared_ptr<Descriptor> held = at->second;
			lock.unlock();
			return pread(held->fd, buffer, bytes, offset);
		}
		Step step{};
		size_t done = 0;
		for (long got; done < bytes && (got = readInStep(step, at->second->fd, buffer + done, bytes - done, offset + done)) > 0;) {
			done += got;
		}
		return step.started ? HYPERKV_STARTED : static_cast<long>(done);
	}

private:
	std::shared_mutex mutex;
	std::unordered_multimap<uint64_t, std::shared_ptr<Descriptor>> descriptors;
};

// blobFileNumber is 0 for a file of another kind.
uint64_t blobFileNumber(const std::string &name) {
	char *extension;
	uint64_t number = strtoull(name.c_str() + (name.rfind('/') + 1), &extension, 10);
	return strcmp(extension, ".blob") == 0 ? number : 0;
}

// File is a table or a blob file. RocksDB's own class does not show its descriptor.
class File : public rocksdb::FSRandomAccessFile {
public:
	File(const std::string &name, int fd, OpenBlobFiles &blobFiles) : name(name), fd(fd), blobNumber(blobFileNumber(name)), blobFiles(blobFiles) {
		if (blobNumber != 0) {
			blobFiles.add(blobNumber, descriptor);
		}
	}

	~File() override {
		if (blobNumber != 0) {
			blobFiles.remove(blobNumber, fd);
		}
	}

	IOStatus Read(uint64_t offset, size_t n, const IOOptions &, rocksdb::Slice *result, char *scratch, IODebugContext *) const override {
		size_t done = 0;
		while (done < n) {
			long got = cachedOnly ? readInStep(*cachedOnly, fd, scratch + done, n - done, offset + done) : pread(fd, scratch + done, n - done, offset + done);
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
	const std::shared_ptr<Descriptor> descriptor = std::make_shared<Descriptor>(fd);
	const uint64_t blobNumber;
	OpenBlobFiles &blobFiles;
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
			file->reset(new File(name, fd, blobFiles));
			return IOStatus::OK();
		}
		int cause = errno;
		if (cause == EINTR) {
			return NewRandomAccessFile(name, options, file, debug);
		}
		std::string act = "While open a file for random read: " + name;
		return cause == ENOENT ? IOStatus::PathNotFound(act, strerror(cause)) : IOStatus::IOError(act, strerror(cause));
	}

	OpenBlobFiles blobFiles;
};

} // namespace

struct hyperkv_files {
	std::shared_ptr<Files> system = std::make_shared<Files>();
	std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(system);
};

hyperkv_files *hyperkv_allow_cached_reads(rocksdb_options_t *options) {
	hyperkv_files *files = new hyperkv_files;
	options->rep.env = files->env.get();
	return files;
}

void hyperkv_close_files(hyperkv_files *files) { delete files; }

long hyperkv_read_blob_file(hyperkv_files *files, uint64_t number, uint64_t offset, char *buffer, size_t bytes, int wait) {
	return files->system->blobFiles.read(number, offset, buffer, bytes, wait);
}

hyperkv_value hyperkv_get_cached(rocksdb_t *db, const rocksdb_readoptions_t *options, const char *key, size_t key_bytes, int wait) {
	hyperkv_value value{};
	char *failure = nullptr;
	Step step{wait != 0, false};
	cachedOnly = &step;
	value.slice = rocksdb_get_pinned(db, options, key, key_bytes, &failure);
	cachedOnly = nullptr;
	value.started = step.started;
	free(failure);
	if (value.slice != nullptr) {
		value.data = const_cast<char *>(rocksdb_pinnableslice_value(value.slice, &value.length));
	}
	return value;
}

#else

hyperkv_files *hyperkv_allow_cached_reads(rocksdb_options_t *) { return nullptr; }

void hyperkv_close_files(hyperkv_files *) {}

long hyperkv_read_blob_file(hyperkv_files *, uint64_t, uint64_t, char *, size_t, int) { return HYPERKV_NOT_OPEN; }

hyperkv_value hyperkv_get_cached(rocksdb_t *, const rocksdb_readoptions_t *, const char *, size_t, int) { return {}; }

#endif
