#include <stdint.h>

#include <rocksdb/c.h>

#ifdef __cplusplus
extern "C" {
#endif

const char *hyperkv_headers_version(void);
char *hyperkv_library_version(void); // the caller frees the text

void hyperkv_make_errors_resumable(rocksdb_options_t *options);
void hyperkv_log_to(rocksdb_options_t *options, uintptr_t log);

void hyperkv_keep_files(rocksdb_t *db);
char *hyperkv_live_files(rocksdb_t *db, uint64_t *manifest_bytes); // the caller frees the text

// These return NULL, or the text of an error, which the caller frees.
char *hyperkv_resume(rocksdb_t *db);
char *hyperkv_compact(rocksdb_t *db, double blob_share);

#ifdef __cplusplus
}
#endif
