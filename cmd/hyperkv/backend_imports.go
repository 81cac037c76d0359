package main

// Each of these registers its storage backend if this build can have it, and is empty otherwise.
import (
	_ "hyperkv/persist/backend/external"
	_ "hyperkv/persist/backend/lmdb"
	_ "hyperkv/persist/backend/rocksdb"
)
