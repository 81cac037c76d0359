//go:build linux

package stress

// A publisher writes each page as a draft, copies the draft, and renames the copy to the page's key, all in one pipeline.
// Where keys of several slots may go together, the three keys are mostly on different shards.
func newPublisher(l *workload) application {
	page := l.key
	if l.world.has("slots") {
		page = func(id int) string { return l.prefix + "{" + itoa(id) + "}" }
	}
	return records{
		prepare: []func(id int) command{
			func(id int) command { return command{"SET", page(id) + ":draft", l.value(id)} },
			func(id int) command { return command{"COPY", page(id) + ":draft", page(id) + ":copy"} },
			func(id int) command { return command{"DEL", page(id) + ":draft"} },
		},
		add:    func(id int) command { return command{"RENAME", page(id) + ":copy", page(id)} },
		remove: func(id int) command { return command{"DEL", page(id)} },
		read:   func(id int) command { return command{"GET", page(id)} },
		want:   l.value,
	}.of(l)
}
