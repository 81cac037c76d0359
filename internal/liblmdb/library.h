// The part of LMDB's interface that HyperKV uses. It is declared here so that a build needs no lmdb.h.
// Each function returns LMDB's result code, unless it has none.

#include <stddef.h>

typedef struct MDB_env MDB_env;
typedef struct MDB_txn MDB_txn;
typedef struct MDB_cursor MDB_cursor;

// These three have the layouts of MDB_val, MDB_stat and MDB_envinfo.
typedef struct {
	size_t size;
	void *data;
} lmdb_bytes;
typedef struct {
	unsigned page_bytes, depth;
	size_t branch_pages, leaf_pages, overflow_pages, entries;
} lmdb_stat;
typedef struct {
	void *map;
	size_t map_bytes, last_page, last_txn;
	unsigned readers_max, readers;
} lmdb_info;

// An lmdb_record is the result of a read or of a reservation.
typedef struct {
	int code;
	lmdb_bytes key, value;
} lmdb_record;

// hyperkv_lmdb_load returns NULL, or why there is no library. The text lasts until the thread's next call of the loader.
const char *hyperkv_lmdb_load(void);
const char *hyperkv_lmdb_version(int *major, int *minor, int *patch);
const char *hyperkv_lmdb_strerror(int code);

int hyperkv_lmdb_env_create(MDB_env **env);
int hyperkv_lmdb_env_set_maxdbs(MDB_env *env, unsigned count);
int hyperkv_lmdb_env_set_maxreaders(MDB_env *env, unsigned count);
int hyperkv_lmdb_env_set_mapsize(MDB_env *env, size_t bytes);
int hyperkv_lmdb_env_open(MDB_env *env, const char *path, unsigned flags, unsigned mode);
int hyperkv_lmdb_env_info(MDB_env *env, lmdb_info *info);
int hyperkv_lmdb_env_stat(MDB_env *env, lmdb_stat *stat);
void hyperkv_lmdb_env_close(MDB_env *env);

int hyperkv_lmdb_txn_begin(MDB_env *env, MDB_txn *parent, unsigned flags, MDB_txn **txn);
size_t hyperkv_lmdb_txn_id(MDB_txn *txn);
int hyperkv_lmdb_txn_commit(MDB_txn *txn);
void hyperkv_lmdb_txn_abort(MDB_txn *txn);

int hyperkv_lmdb_dbi_open(MDB_txn *txn, const char *name, unsigned flags, unsigned *dbi);
int hyperkv_lmdb_stat(MDB_txn *txn, unsigned dbi, lmdb_stat *stat);
lmdb_record hyperkv_lmdb_get(MDB_txn *txn, unsigned dbi, void *key, size_t key_bytes);
lmdb_record hyperkv_lmdb_reserve(MDB_txn *txn, unsigned dbi, void *key, size_t key_bytes, size_t value_bytes, unsigned flags);
int hyperkv_lmdb_del(MDB_txn *txn, unsigned dbi, void *key, size_t key_bytes);

int hyperkv_lmdb_cursor_open(MDB_txn *txn, unsigned dbi, MDB_cursor **cursor);
lmdb_record hyperkv_lmdb_cursor_get(MDB_cursor *cursor, void *key, size_t key_bytes, int op);
int hyperkv_lmdb_cursor_del(MDB_cursor *cursor, unsigned flags);
void hyperkv_lmdb_cursor_close(MDB_cursor *cursor);
