//go:build linux

package stress

// Carts are hashes of articles. Every third article is reserved, by a TTL that outlives the story.
func newCarts(l *workload) application {
	return records{
		add: func(id int) command {
			if id%3 == 0 {
				return command{"HSETEX", l.collection(id), "EX", "7200", "FIELDS", "1", itoa(id), l.value(id)}
			}
			return command{"HSET", l.collection(id), itoa(id), l.value(id)}
		},
		remove: func(id int) command { return command{"HDEL", l.collection(id), itoa(id)} },
		read:   func(id int) command { return command{"HGET", l.collection(id), itoa(id)} },
		draw:   func(id int) command { return command{"HRANDFIELD", l.collection(id)} },
		want:   l.value,
	}.of(l)
}
