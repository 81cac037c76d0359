package backend

import "sync"

// A Guard keeps the promises of Close for a backend whose library does not survive being closed while it is in use.
// The zero Guard is open. Safe for concurrent use.
type Guard struct {
	calls sync.WaitGroup // those under way

	mu     sync.Mutex // guards all below, and the fields of the views
	closed bool
	views  map[*guardedView]struct{} // those that the library still has
}

// Do runs a call into the library, unless Close has begun.
func (g *Guard) Do(call func() error) error {
	g.mu.Lock()
	if g.closed {
		g.mu.Unlock()
		return ErrClosed
	}
	g.calls.Add(1)
	g.mu.Unlock()
	defer g.calls.Done()
	return call()
}

// View guards the view that open makes: that one is closed exactly once, when nobody reads it, and not read afterwards.
func (g *Guard) View(open func() (View, error)) (guarded View, err error) {
	err = g.Do(func() error {
		inner, err := open()
		if err != nil {
			return err
		}
		v := &guardedView{guard: g, inner: inner}
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.views == nil {
			g.views = map[*guardedView]struct{}{}
		}
		g.views[v], guarded = struct{}{}, v
		return nil
	})
	return guarded, err
}

// Close refuses further calls, waits for those under way, closes the views that are left, and then runs last. A second
// Close does nothing.
func (g *Guard) Close(last func() error) error {
	g.mu.Lock()
	again := g.closed
	g.closed = true
	g.mu.Unlock()
	if again {
		return nil
	}
	g.calls.Wait()
	for v := range g.views {
		v.inner.Close()
	}
	return last()
}

// A guardedView does not wait in Close: the last read that is under way closes inner. Safe for concurrent use.
type guardedView struct {
	guard  *Guard
	inner  View
	users  int
	closed bool
}

func (v *guardedView) Get(t Table, k Key, dst []byte) (record []byte, found bool, err error) {
	record = dst
	err = v.use(func() (err error) {
		record, found, err = v.inner.Get(t, k, dst)
		return err
	})
	return record, found, err
}

func (v *guardedView) Iterate(t Table, from Key, visit func(Key, []byte) bool) error {
	return v.use(func() error { return v.inner.Iterate(t, from, visit) })
}

func (v *guardedView) Close() {
	// An error says that this view is closed already, or will be by the Guard.
	_ = v.use(func() error {
		v.guard.mu.Lock()
		defer v.guard.mu.Unlock()
		v.closed = true
		return nil
	})
}

// use runs a call, unless the view or its backend is closed.
func (v *guardedView) use(call func() error) error {
	return v.guard.Do(func() error {
		v.guard.mu.Lock()
		if v.closed {
			v.guard.mu.Unlock()
			return ErrClosed
		}
		v.users++
		v.guard.mu.Unlock()
		defer v.leave()
		return call()
	})
}

func (v *guardedView) leave() {
	v.guard.mu.Lock()
	v.users--
	last := v.closed && v.users == 0
	if last {
		delete(v.guard.views, v)
	}
	v.guard.mu.Unlock()
	if last {
		v.inner.Close()
	}
}
