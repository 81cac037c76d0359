package server

import (
	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/resp"
	"hyperkv/shard"
)

// DEBUG RELOAD [NOFLUSH] [MERGE]
//
// The options are accepted: what is loaded is what was there.
func debugReload(s *engine.Session, c *engine.Command, args [][]byte) bool {
	for _, arg := range args[2:] {
		switch {
		case resp.WordIs(arg, "NOFLUSH"), resp.WordIs(arg, "MERGE"):
		case resp.WordIs(arg, "NOSAVE"):
			s.Refuse(c, unavailable("DEBUG RELOAD NOSAVE is"))
			return true
		default:
			s.Refuse(c, resp.Error("ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options."))
			return true
		}
	}
	e := s.Engine()
	s.Aside(c, func(w *resp.Writer) (err error) {
		if err := refuseAtSite(e, "DEBUG RELOAD"); err != nil {
			return err
		}
		var unreadable error
		e.Shards.NewExclusive().Run(true, func(call *shard.Call) {
			var all [][]snapshot.Block
			if all, unreadable = snapshot.TryCopy(call); unreadable == nil {
				err = snapshot.Replace(call, e, all)
			}
		})
		if unreadable != nil {
			return unreadable
		}
		if err != nil {
			e.Log.Error("DEBUG RELOAD has lost data", "err", err)
			return resp.Error("ERR Error trying to load the RDB dump, check server logs.")
		}
		return w.OK()
	})
	return true
}

// DEBUG LOADAOF
func debugLoadAOF(s *engine.Session, c *engine.Command, _ [][]byte) bool {
	e := s.Engine()
	s.Aside(c, func(w *resp.Writer) error {
		if err := refuseAtSite(e, "DEBUG LOADAOF"); err != nil {
			return err
		}
		if e.Storage() != nil {
			return resp.Error("ERR DEBUG LOADAOF is not available with a storage_backend: restart the server")
		}
		d := e.Durability()
		if d == nil || !e.Params.Bool("appendonly") {
			return unavailable("DEBUG LOADAOF needs the log, which is")
		}
		if err := d.Reload(); err != nil {
			e.Log.Error("DEBUG LOADAOF has failed", "err", err)
			return resp.Error("ERR Error trying to load the AOF files, check server logs.")
		}
		return w.OK()
	})
	return true
}
