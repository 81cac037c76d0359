//go:build cgo && unix

#include "library.h"

#include <sys/types.h>

// FUNCTIONS lists LMDB's functions as result, name without mdb_, and parameters.
#define FUNCTIONS(F) \
	F(char *, version, (int *, int *, int *)) \
	F(char *, strerror, (int)) \
	F(int, env_create, (MDB_env **)) \
	F(int, env_set_maxdbs, (MDB_env *, unsigned)) \
	F(int, env_set_maxreaders, (MDB_env *, unsigned)) \
	F(int, env_set_mapsize, (MDB_env *, size_t)) \
	F(int, env_open, (MDB_env *, const char *, unsigned, mode_t)) \
	F(int, env_info, (MDB_env *, lmdb_info *)) \
	F(int, env_stat, (MDB_env *, lmdb_stat *)) \
	F(void, env_close, (MDB_env *)) \
	F(int, txn_begin, (MDB_env *, MDB_txn *, unsigned, MDB_txn **)) \
	F(size_t, txn_id, (MDB_txn *)) \
	F(int, txn_commit, (MDB_txn *)) \
	F(void, txn_abort, (MDB_txn *)) \
	F(int, dbi_open, (MDB_txn *, const char *, unsigned, unsigned *)) \
	F(int, stat, (MDB_txn *, unsigned, lmdb_stat *)) \
	F(int, get, (MDB_txn *, unsigned, lmdb_bytes *, lmdb_bytes *)) \
	F(int, put, (MDB_txn *, unsigned, lmdb_bytes *, lmdb_bytes *, unsigned)) \
	F(int, del, (MDB_txn *, unsigned, lmdb_bytes *, lmdb_bytes *)) \
	F(int, cursor_open, (MDB_txn *, unsigned, MDB_cursor **)) \
	F(int, cursor_get, (MDB_cursor *, lmdb_bytes *, lmdb_bytes *, int)) \
	F(int, cursor_del, (MDB_cursor *, unsigned)) \
	F(void, cursor_close, (MDB_cursor *))

#ifdef HYPERKV_LMDB_STATIC

#define DECLARE(result, name, parameters) extern result mdb_##name parameters;
FUNCTIONS(DECLARE)

const char *hyperkv_lmdb_load(void) { return NULL; }

#else

#include <dlfcn.h>

#define DECLARE(result, name, parameters) static result (*mdb_##name) parameters;
FUNCTIONS(DECLARE)

const char *hyperkv_lmdb_load(void) {
	// Distributions differ in the library's name. The last name is the one that an error shows.
	static const char *const names[] = {
#ifdef __APPLE__
		"/opt/homebrew/lib/liblmdb.dylib", "liblmdb.dylib",
#else
		"liblmdb.so.0.0.0", "liblmdb.so.0", "liblmdb.so",
#endif
	};
	void *library = NULL;
	for (size_t i = 0; library == NULL && i < sizeof names / sizeof names[0]; i++) {
		library = dlopen(names[i], RTLD_NOW | RTLD_LOCAL);
	}
	if (library == NULL) {
		return dlerror();
	}
#define FIND(result, name, parameters) \
	if ((mdb_##name = (result (*) parameters)dlsym(library, "mdb_" #name)) == NULL) { \
		return "the library lacks mdb_" #name; \
	}
	FUNCTIONS(FIND)
	return NULL;
}

#endif

const char *hyperkv_lmdb_version(int *major, int *minor, int *patch) { return mdb_version(major, minor, patch); }
const char *hyperkv_lmdb_strerror(int code) { return mdb_strerror(code); }

int hyperkv_lmdb_env_create(MDB_env **env) { return mdb_env_create(env); }
int hyperkv_lmdb_env_set_maxdbs(MDB_env *env, unsigned count) { return mdb_env_set_maxdbs(env, count); }
int hyperkv_lmdb_env_set_maxreaders(MDB_env *env, unsigned count) { return mdb_env_set_maxreaders(env, count); }
int hyperkv_lmdb_env_set_mapsize(MDB_env *env, size_t bytes) { return mdb_env_set_mapsize(env, bytes); }
int hyperkv_lmdb_env_open(MDB_env *env, const char *path, unsigned flags, unsigned mode) { return mdb_env_open(env, path, flags, mode); }
int hyperkv_lmdb_env_info(MDB_env *env, lmdb_info *info) { return mdb_env_info(env, info); }
int hyperkv_lmdb_env_stat(MDB_env *env, lmdb_stat *stat) { return mdb_env_stat(env, stat); }
void hyperkv_lmdb_env_close(MDB_env *env) { mdb_env_close(env); }

int hyperkv_lmdb_txn_begin(MDB_env *env, MDB_txn *parent, unsigned flags, MDB_txn **txn) { return mdb_txn_begin(env, parent, flags, txn); }
size_t hyperkv_lmdb_txn_id(MDB_txn *txn) { return mdb_txn_id(txn); }
int hyperkv_lmdb_txn_commit(MDB_txn *txn) { return mdb_txn_commit(txn); }
void hyperkv_lmdb_txn_abort(MDB_txn *txn) { mdb_txn_abort(txn); }

int hyperkv_lmdb_dbi_open(MDB_txn *txn, const char *name, unsigned flags, unsigned *dbi) { return mdb_dbi_open(txn, name, flags, dbi); }
int hyperkv_lmdb_stat(MDB_txn *txn, unsigned dbi, lmdb_stat *stat) { return mdb_stat(txn, dbi, stat); }

lmdb_record hyperkv_lmdb_get(MDB_txn *txn, unsigned dbi, void *key, size_t key_bytes) {
	lmdb_record record = {0};
	record.code = mdb_get(txn, dbi, &(lmdb_bytes){key_bytes, key}, &record.value);
	return record;
}

lmdb_record hyperkv_lmdb_reserve(MDB_txn *txn, unsigned dbi, void *key, size_t key_bytes, size_t value_bytes, unsigned flags) {
	enum { MDB_RESERVE = 0x10000 };
	lmdb_record record = {.value.size = value_bytes};
	record.code = mdb_put(txn, dbi, &(lmdb_bytes){key_bytes, key}, &record.value, flags | MDB_RESERVE);
	return record;
}

int hyperkv_lmdb_del(MDB_txn *txn, unsigned dbi, void *key, size_t key_bytes) { return mdb_del(txn, dbi, &(lmdb_bytes){key_bytes, key}, NULL); }

int hyperkv_lmdb_cursor_open(MDB_txn *txn, unsigned dbi, MDB_cursor **cursor) { return mdb_cursor_open(txn, dbi, cursor); }

lmdb_record hyperkv_lmdb_cursor_get(MDB_cursor *cursor, void *key, size_t key_bytes, int op) {
	lmdb_record record = {.key = {key_bytes, key}};
	record.code = mdb_cursor_get(cursor, &record.key, &record.value, op);
	if (record.code != 0) {
		record.key.data = NULL; // it may still be the caller's pointer
	}
	return record;
}

int hyperkv_lmdb_cursor_del(MDB_cursor *cursor, unsigned flags) { return mdb_cursor_del(cursor, flags); }
void hyperkv_lmdb_cursor_close(MDB_cursor *cursor) { mdb_cursor_close(cursor); }
