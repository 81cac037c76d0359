package server

import (
	"hyperkv/engine"
	"hyperkv/resp"
)

// storage is the section of INFO.
func (r *report) storage() {
	storage := r.e.Storage()
	if storage == nil {
		r.text("storage_backend", "memory")
		return
	}
	s := storage.Status()
	r.text("storage_backend", s.Name)
	for _, f := range s.Facts {
		r.int("storage_"+f.Name, f.Value)
	}
}

const replicaCannotWait = "a replica must apply writes even while the backend process is down"

// refuseWithExternalBackend is for commands whose work could not survive an outage of the backend process.
func refuseWithExternalBackend(e *engine.Engine, command, why string) error {
	if e.Config().StorageBackend != "external" {
		return nil
	}
	return resp.Error("ERR " + command + " not allowed with storage_backend external: " + why)
}

var demoteRow = engine.Command{
	Name: "DEMOTE", Arity: 2, Start: debugDemote, Flags: ofDebug | engine.NoMulti,
	Summary: "Takes a checkpoint, and drops from memory all values that the storage backend can hold.",
	Since:   "HyperKV 0.1.0", Complexity: "O(N) with the number of keys",
}

// DEBUG DEMOTE
func debugDemote(s *engine.Session, c *engine.Command, _ [][]byte) bool {
	storage := s.Engine().Storage()
	s.Aside(c, func(w *resp.Writer) error {
		if storage == nil {
			return resp.Error("ERR DEBUG DEMOTE needs a storage_backend")
		}
		if err := storage.DemoteAll(); err != nil {
			return engine.BackendFails(err)
		}
		return w.OK()
	})
	return true
}
