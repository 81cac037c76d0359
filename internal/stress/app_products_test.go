//go:build linux

package stress

import "fmt"

// Products are JSON documents with an index. Customers also count their views inside them.
func newProducts(l *workload) application {
	app := records{
		add: func(id int) command {
			return command{"JSON.SET", l.key(id), "$", fmt.Sprintf(`{"id":%d,"brand":"b%d","views":0,"picture":"%s"}`, id, id%50, l.value(id))}
		},
		remove: func(id int) command { return command{"JSON.DEL", l.key(id)} },
		read:   func(id int) command { return command{"JSON.GET", l.key(id), "$.picture"} },
		want:   func(id int) string { return `["` + l.value(id) + `"]` },
	}.indexed(l, "JSON", "$.id AS id NUMERIC $.brand AS brand TAG $.views AS views NUMERIC")
	stock := app.step
	app.step = func(k *worker) error {
		all, _, _ := k.counts()
		k.do("JSON.NUMINCRBY", l.key(k.rand.IntN(all+1)), "$.views", "1") // the product may be gone
		return stock(k)
	}
	return app
}
