package engine

// ShutdownOptions are the options of SHUTDOWN, or those that shutdown-on-sigterm and shutdown-on-sigint give to a signal.
type ShutdownOptions struct {
	// Save and NoSave decide whether a single server takes a snapshot once its clients are gone. SHUTDOWN sets neither: it takes its
	// snapshot beforehand, so that it can still answer with an error.
	Save, NoSave bool
	// Now skips the waits for replicas, for other sites and for the transfer of leadership.
	Now bool
	// Failover has a node of a cluster transfer its leaderships in spite of Now.
	Failover bool
	// Safe refuses to stop a node that a group needs for its majority, unless Force is set.
	Safe, Force bool
}

// PrepareShutdown notes how the server is going to stop. After an error nothing is noted, and the server has to keep running.
func (e *Engine) PrepareShutdown(o ShutdownOptions) error {
	if o.Safe && !o.Force {
		if err := e.checkSafeToStop(); err != nil {
			return err
		}
	}
	e.StopsNow.Store(o.Now && (!o.Failover || !e.hasLeaderships()))
	e.saveRequested.Store(o.Save)
	if o.NoSave {
		e.SaveDecided.Store(true)
	}
	return nil
}

// SaveRequested reports whether PrepareShutdown was asked for a snapshot at the end, whatever the settings say.
func (e *Engine) SaveRequested() bool { return e.saveRequested.Load() }

// EndScripts is for a server that stops. From now on, each script that takes long is ended and rolled back, as by SCRIPT KILL.
// EndScripts does not wait for that.
//
// Ending some scripts would leave a part of a unit: a script that has outgrown script_undo_limit, and one inside EXEC. Such a
// script makes the server BUSY, and calls irreversible, which reports whether the script is ended all the same. irreversible
// may block: the script then keeps its shards, and nothing of its unit is logged.
func (e *Engine) EndScripts(irreversible func() (end bool)) { e.scripts.ending.Store(&irreversible) }

func (t *longTask) endsForShutdown(irreversible func() bool) bool {
	e := t.session.engine
	if !t.stays.Load() && !t.inExec {
		e.Log.Warn("a script is ended and rolled back, because the server stops", "client", t.session.info.id)
		return true
	}
	if !t.busy {
		e.scripts.busy(t)
	}
	return irreversible()
}

// ShardsAnswer returns a channel that is closed when each shard has done the work that it has now, or the engine is closed.
// Safe for concurrent use, also with Close.
func (e *Engine) ShardsAnswer() <-chan struct{} {
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		for _, s := range e.Shards.Shards {
			e.doOnShardUntil(e.released, s, func() {})
		}
	}()
	return answered
}
