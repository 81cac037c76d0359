#include <stdint.h>

#include <rocksdb/c.h>

#ifdef __cplusplus
#include <rocksdb/db.h>

// The handles of the C interface, as RocksDB defines them in db/c.cc.
struct rocksdb_t {
	rocksdb::DB *rep;
};
struct rocksdb_options_t {
	rocksdb::Options rep;
};

extern "C" {
#endif

const char *hyperkv_headers_version(void);
char *hyperkv_library_version(void); // the caller frees the text

void hyperkv_make_errors_resumable(rocksdb_options_t *options);
void hyperkv_log_to(rocksdb_options_t *options, uintptr_t log);

// A hyperkv_value is a value that RocksDB keeps until its slice is destroyed. There is none if the slice is NULL.
typedef struct {
	rocksdb_pinnableslice_t *slice;
	char *data;
	size_t length;
	int started; // see backend.StepGetter
} hyperkv_value;

// A hyperkv_files is the file system of one database, and has to outlast it. It is NULL where reads cannot be told not to wait.
typedef struct hyperkv_files hyperkv_files;

hyperkv_files *hyperkv_allow_cached_reads(rocksdb_options_t *options);
void hyperkv_close_files(hyperkv_files *files);
hyperkv_value hyperkv_get_cached(rocksdb_t *db, const rocksdb_readoptions_t *options, const char *key, size_t key_bytes, int wait);

// hyperkv_read_blob_file is pread for a blob file that the database has open. Without wait, it only starts a read from the disk.
#define HYPERKV_NOT_OPEN -2
#define HYPERKV_STARTED -3
long hyperkv_read_blob_file(hyperkv_files *files, uint64_t number, uint64_t offset, char *buffer, size_t bytes, int wait);
// hyperkv_list_blobs returns for each blob its key, the length of its blob index in one byte, and that index. The caller frees them.
char *hyperkv_list_blobs(rocksdb_t *db, const char *first, const char *last, size_t key_bytes, size_t versions_max, size_t *length);

void hyperkv_keep_files(rocksdb_t *db);
char *hyperkv_live_files(rocksdb_t *db, uint64_t *manifest_bytes); // the caller frees the text

// These return NULL, or the text of an error, which the caller frees.
char *hyperkv_resume(rocksdb_t *db);
char *hyperkv_compact(rocksdb_t *db, double blob_share);

#ifdef __cplusplus
}
#endif
