//go:build linux

package stress

// A leaderboard has the players of each game by their scores.
func newLeaderboard(l *workload) application {
	l.itemBytes = min(l.itemBytes, kib)
	score := func(id int) string { return itoa(1 + id*7919%100_000) }
	app := records{
		add:    func(id int) command { return command{"ZINCRBY", l.collection(id), score(id), l.value(id)} },
		remove: func(id int) command { return command{"ZREM", l.collection(id), l.value(id)} },
		read:   func(id int) command { return command{"ZSCORE", l.collection(id), l.value(id)} },
		draw:   func(id int) command { return command{"ZRANDMEMBER", l.collection(id)} },
		want:   score,
	}.of(l)
	app.probe = func(id int) command { return command{"ZRANGE", l.collection(id), "0", "9", "REV"} }
	return app
}
