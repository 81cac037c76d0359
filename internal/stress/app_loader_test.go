//go:build linux

package stress

// A loader stores pages as fast as the server takes them.
func newLoader(l *workload) application { return pages(l).of(l) }

func pages(l *workload, options ...string) records {
	return records{
		add:    func(id int) command { return append(command{"SET", l.key(id), l.value(id)}, options...) },
		remove: func(id int) command { return command{"DEL", l.key(id)} },
		read:   func(id int) command { return command{"GET", l.key(id)} },
		want:   l.value,
	}
}
