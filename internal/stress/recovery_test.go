//go:build linux

package stress

import (
	"fmt"
	"hash/crc32"
	"slices"
	"time"
)

// The phases here apply law 5.

func (s *server) writeCanaries() error {
	for number := range canaries {
		if err := s.writable().ask("SET", canary(number), "1").err; err != nil {
			return err
		}
	}
	return nil
}

// crashLoopUptime is how long a server must run after an exit on a full disk. In a crash loop, each process answers for a moment.
const crashLoopUptime = 5 * time.Second

// recover waits until each server is ready and takes writes, unless it is full.
func (w *world) recover() bool {
	serves := onEach(w.members(), func(s *server) error {
		if uptime := time.Since(s.started); s.exitedOnFullDisk && uptime < crashLoopUptime {
			return fmt.Errorf("it has exited on a full disk, and was last started %v ago", uptime)
		}
		for number := range canaries {
			r := s.writable().ask("SET", "recovered:"+itoa(number), "1")
			if isFull := w.wasFull.Load() || w.has("tight"); r.err != nil && (!r.saysFull() || !isFull) {
				return r.err
			}
		}
		if w.has("tight") {
			return nil
		}
		return s.ready()
	})
	w.addMemoryUnless(serves)
	return w.require(staysDown, serves)
}

func (w *world) stopAll() bool {
	defer w.disturb()()
	for _, s := range w.members() {
		s.stop()
	}
	return true
}

func (w *world) restartAll() bool { return w.stopAll() && w.recover() }

// deleteKeys deletes so many quarters of the keys.
func (s *server) deleteKeys(quarters uint32) error {
	s.world.hasCanaries.Store(false)
	c := s.connect(s.world.ctx)
	defer c.close()
	for cursor := "0"; ; {
		page := c.do("SCAN", cursor, "COUNT", "1000")
		if page.err != nil {
			return page.err
		}
		var deletions []command
		for _, key := range page.Elems[1].Elems {
			if crc32.ChecksumIEEE(key.Str)%4 < quarters {
				deletions = append(deletions, command{"DEL", key.Text()})
			}
		}
		cursor = page.Elems[0].Text()
		if err := firstError(c.pipeline(deletions...)); err != nil || cursor == "0" {
			return err
		}
	}
}

// refill deletes most keys, and gives their room to values of another size.
func (w *world) refill() bool {
	s := w.entrances()[0]
	if !w.require(cannotDelete, func() error { return s.deleteKeys(3) }) {
		return false
	}
	size := 20_000
	if w.has("bulky") {
		size = 2000
	}
	c := s.connect(w.ctx)
	defer c.close()
	deadline := time.Now().Add(8 * time.Second)
	for id := 0; int64(id*size) < min(w.targetBytes(), w.memoryBytes())*3/4 && time.Now().Before(deadline); {
		var batch []command
		for i := range 50 {
			batch = append(batch, command{"SET", "refill:" + itoa(id+i), valueOf(id+i, size)})
		}
		if firstError(c.pipeline(batch...)) == nil {
			id += len(batch)
		} else {
			w.pass(100 * time.Millisecond)
		}
	}
	return true
}

func (w *world) deleteAll() bool {
	isEmptied := w.require(cannotDelete, onEach(w.entrances(), func(s *server) error {
		if err := s.writable().deleteKeys(4); err != nil {
			return err
		}
		if size := s.ask("DBSIZE"); size.err != nil || size.Int > 0 {
			return fmt.Errorf("after SCAN and DEL, DBSIZE is %v", size)
		}
		return nil
	}))
	ours := slices.DeleteFunc(w.members(), func(s *server) bool { return s.isRedis })
	return isEmptied &&
		w.require(staysDown, onEach(ours, (*server).writeCanaries)) &&
		w.require(staysDown, onEach(ours, (*server).ready)) &&
		w.require(keepsTombstones, onEach(ours, (*server).hasNoTombstones)) &&
		w.require(keepsMemory, onEach(ours, (*server).hasFreedMemory)) &&
		w.require(keepsDisk, func() error {
			keptBytes := int64(0)
			if w.has(exceptions[keptFile].in) {
				keptBytes = w.peakBytes() + w.memoryBytes() // which a refill may have added
			}
			err := w.disksWithin(keptBytes)()
			for _, s := range ours {
				if err != nil { // older snapshots stay until newer ones replace them
					s.ask("BGSAVE")
				}
			}
			return err
		})
}

func (s *server) hasNoTombstones() error {
	if !s.world.has("sites") {
		return nil
	}
	keys, err := s.info("crdt", "crdt_ledger_keys")
	if keys > 0 {
		return fmt.Errorf("it has CRDT metadata of %d keys", keys)
	}
	return err
}

// hasFreedMemory allows an empty server what law 3 allows beyond max_memory.
func (s *server) hasFreedMemory() error {
	dataset, err := s.info("memory", "used_memory_dataset")
	if anonymous := s.anonymousBytes(); dataset > s.world.memoryBytes()/8 || anonymous > s.world.anonymousBytesMax()-s.world.limitBytes() {
		return fmt.Errorf("without keys it counts %d MiB of data, and has %d MiB of anonymous memory", dataset/mib, anonymous/mib)
	}
	return err
}
