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
