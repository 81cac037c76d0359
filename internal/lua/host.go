package lua

// Position returns where the innermost function written in Lua is that runs, for the function
// of SetInterrupt. The line is 0 if there is none.
func (m *Machine) Position() (source string, line int) {
	for c := m.running.frame; c != nil; c = c.prev {
		if c.function != nil {
			return c.function.body.prototype.chunk, c.line()
		}
	}
	return "", 0
}

// Unused says that the caller takes no results.
func (c *Call) Unused() bool { return c.want == 0 }

// Renew gives a function that Load has returned the machine's globals again, if it has exchanged them.
func (m *Machine) Renew(f Value) {
	if f.w == wordFunction {
		(*function)(f.p).globals = m.globals
	}
}

// Keep has a value counted like the globals, though no script can reach it: what the program keeps
// of a machine from one script to the next. Forget ends that.
func (m *Machine) Keep(v Value) {
	if m.kept == nil {
		m.kept = map[Value]struct{}{}
	}
	m.kept[v] = struct{}{}
}

// Forget ends what Keep has begun.
func (m *Machine) Forget(v Value) { delete(m.kept, v) }

// Reset empties t, whatever it has become, and gives it n elements that are nil. It is as good as new
// if no script can still reach it.
func (m *Machine) Reset(t *Table, n int) {
	if n > cap(t.array) || cap(t.array) > resetMax {
		*t = *m.NewTable(n, 0)
		return
	}
	clear(t.array[:cap(t.array)])
	*t = Table{array: t.array[:n], mark: t.mark}
}

// resetMax is for how many elements Reset keeps memory.
const resetMax = 64
