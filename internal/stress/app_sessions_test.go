//go:build linux

package stress

// Sessions outlive the story, and keep their TTLs. Each login also leaves a token that expires unread.
func newSessions(l *workload) application {
	l.hasTTLs = true
	sessions := pages(l, "EX", "7200")
	app := sessions.of(l)
	app.step = func(k *worker) error {
		if err := sessions.step(k); err != nil {
			return err
		}
		return k.do("SET", "token:"+itoa(k.rand.Int()), "1", "PX", itoa(1+k.rand.IntN(500))).err
	}
	app.check = func(c *connection) error {
		ids := l.sample(200)
		for i, ttl := range c.pipeline(commandsFor(ids, func(id int) command { return command{"TTL", l.key(id)} })...) {
			if ttl.Int == -1 {
				l.world.report(damaged, "%s at %v has lost its TTL", l.key(ids[i]), c.server)
			}
		}
		return sessions.of(l).check(c)
	}
	return app
}
