#include <stdint.h>

#include <rocksdb/c.h>

#ifdef __cplusplus
extern "C" {
#endif

const char *hyperkv_headers_version(void);
char *hyperkv_library_version(void); // the caller frees the text

void hyperkv_make_errors_resumable(rocksdb_options_t *options);
void hyperkv_log_to(rocksdb_options_t *options, uintptr_t log);

// These return NULL, or the text of an error, which the caller frees.
char *hyperkv_resume(rocksdb_t *db);
char *hyperkv_compact(rocksdb_t *db, double blob_share);

#ifdef __cplusplus
}
#endif
