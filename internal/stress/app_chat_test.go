//go:build linux

package stress

import "time"

// A chat has three clients at each server. One publishes, one has stopped reading, and one joins rooms and never leaves them.
func newChat(l *workload) application {
	l.itemBytes = min(l.itemBytes, 100*kib)
	step := func(k *worker) error {
		switch _, rooms, _ := k.counts(); {
		case k.number == 0:
			replies, _ := k.write(command{"PUBLISH", "lobby", l.value(0)})
			time.Sleep(time.Millisecond)
			return replies[0].err
		case k.number == 1:
			defer k.close()
			err := k.do("SUBSCRIBE", "lobby").err
			sleep(k.ctx, 5*time.Second)
			return err
		case l.bytesOf(rooms) < k.load.shareBytes:
			_, err := k.add(l.batch(), func(id int) command { return command{"SUBSCRIBE", l.value(id)} })
			return err
		}
		<-k.ctx.Done()
		return nil
	}
	check := func(c *connection) error {
		listener := c.server.connect(c.ctx)
		defer listener.close()
		if r := listener.do("SUBSCRIBE", "last"); r.saysFull() {
			return nil
		} else if err := firstError([]reply{r, c.do("PUBLISH", "last", "word")}); err != nil {
			return err
		}
		message := listener.receive()
		if message.err == nil && (len(message.Elems) != 3 || message.Elems[2].Text() != "word") {
			l.world.report(damaged, "a subscriber at %v got %v", c.server, message.Value)
		}
		return message.err
	}
	return application{step: step, check: check, workers: 3, blocks: true}
}
