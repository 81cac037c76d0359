//go:build linux

package stress

// Presence has a set for each room, of the users who are online.
func newPresence(l *workload) application {
	l.itemBytes = min(l.itemBytes, kib)
	of := func(name string) func(int) command {
		return func(id int) command { return command{name, l.collection(id), l.value(id)} }
	}
	draw := func(id int) command { return command{"SRANDMEMBER", l.collection(id)} }
	return records{add: of("SADD"), remove: of("SREM"), read: of("SISMEMBER"), draw: draw, want: func(int) string { return "1" }}.of(l)
}
