//go:build linux

package stress

import "fmt"

// Autocomplete has dictionaries of suggestions. No text is the prefix of another, so each is found alone.
func newAutocomplete(l *workload) application {
	l.itemBytes = min(max(l.itemBytes, 12), 100)
	text := func(id int) string { return fmt.Sprintf("%-*d.", l.itemBytes-1, id) }
	app := records{
		add: func(id int) command {
			return command{"FT.SUGADD", l.collection(id), text(id), itoa(1 + id%1000), "INCR"}
		},
		remove: func(id int) command { return command{"FT.SUGDEL", l.collection(id), text(id)} },
		read:   func(id int) command { return command{"FT.SUGGET", l.collection(id), text(id), "MAX", "1"} },
		want:   text,
	}.of(l)
	app.probe = func(id int) command { return command{"FT.SUGGET", l.collection(id), itoa(id % 10)} }
	return app
}
