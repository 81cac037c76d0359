//go:build linux

package stress

// A feed is a stream whose producer trims what is acknowledged with each XADD. Its consumer is away until the stream has the
// application's share, and then catches up in large steps.
func newFeed(l *workload) application {
	l.collections = 1
	key := l.key(0)
	step := func(k *worker) error {
		if _, _, peak := k.counts(); k.bytesOf(peak) > k.load.shareBytes {
			if err := catchUp(k, key); err != nil {
				return err
			}
		}
		k.do("XGROUP", "CREATE", key, "readers", "0", "MKSTREAM") // as a rule, the group is there
		_, err := k.add(l.batch(), func(id int) command {
			return command{"XADD", key, "ACKED", "MAXLEN", "1000", "*", "order", l.value(id)}
		})
		return err
	}
	return application{step: step, check: orders{l}.check}
}

// catchUp acknowledges a sixteenth of max_memory. An acknowledged entry may stay or go.
func catchUp(k *worker, key string) error {
	for taken := 0; k.bytesOf(taken) < k.world.memoryBytes()/16; {
		read := k.do("XREADGROUP", "GROUP", "readers", k.server.name, "COUNT", itoa(10*k.batch()), "STREAMS", key, ">")
		if len(read.Elems) == 0 {
			return nil // the producer goes on in any case
		}
		entries, acknowledge := read.Elems[0].Elems[1].Elems, command{"XACK", key, "readers"}
		for _, e := range entries {
			acknowledge = append(acknowledge, e.Elems[0].Text())
		}
		replies, writes := k.write(acknowledge)
		writes[0].acknowledged = 0
		for _, id := range (orders{k.workload}).idsOf(entries) {
			k.noteRemoved(id, writes[0])
		}
		if taken += len(entries); replies[0].err != nil {
			return replies[0].err
		}
	}
	return nil
}
