package durable

import "hyperkv/engine/internal/storage"

// The offline tools judge a backend's folder by the rules of engine/internal/storage, which they cannot import.
type (
	// A BackendUser is a server or a node as the user of a backend's folder.
	BackendUser = storage.BackendUser
	// Leftovers are the contents of a backend's folder on which no start builds.
	Leftovers = storage.Leftovers
)
