//go:build linux

package stress

import (
	"strings"
	"time"
)

// refusalPatience is for how long one kind of write may be refused without a cause. It covers a checkpoint or a rewrite.
const refusalPatience = 5 * time.Second

// sizeLimits are in the refusals of a value that is too large by itself, however empty the server is.
var sizeLimits = []string{"would grow beyond half of max_memory", "would not fit into max_memory", "to exchange a value of this size"}

// judgeRefusal applies law 7 to the reply to a write.
func (k *worker) judgeRefusal(name string, r reply) {
	since, wasRefused := k.refusedSince[name]
	switch w := k.world; {
	case !r.saysFull() || w.explains(r) || !w.isCalmSince(time.Now()):
		delete(k.refusedSince, name)
	case !wasRefused:
		k.refusedSince[name] = time.Now()
	case time.Since(since) > refusalPatience && w.isCalmSince(since):
		w.report(falseRefusal, "%v has refused %s for %v, though no server is half full: %v", k.server, name, refusalPatience, r)
	}
}

// explains reports whether a refusal for lack of memory or disk space may be true at this moment.
func (w *world) explains(r reply) bool {
	if strings.Contains(r.Text(), "MISCONF ") {
		return w.has("volume")
	}
	for _, limit := range sizeLimits {
		if strings.Contains(r.Text(), limit) {
			return true
		}
	}
	at := w.halfFullAt.Load()
	return at != nil && time.Since(*at) < refusalPatience || w.has("backend tight") // where values cannot be demoted
}

// watchFullness notes when the server is so full that it may evict, and when so full that it may refuse.
func (s *server) watchFullness() {
	w, c := s.world, s.connect(s.world.ctx)
	defer c.close()
	for sleep(w.ctx, 100*time.Millisecond) {
		if w.isIdle.Load() {
			continue
		}
		info := c.do("INFO", "memory").Text()
		used, _ := numberIn(info, "used_memory") // 0 while the server is down
		if used > w.capacityBytes()*8/10 && !w.wasFull.Swap(true) {
			w.history.Println(s, "is full")
		}
		if values, _ := numberIn(info, "mem_account_values"); w.has("backend") { // which can be demoted
			used -= values
		}
		if used > w.capacityBytes()/2 {
			w.halfFullAt.Store(new(time.Now()))
		}
	}
}
