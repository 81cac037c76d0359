package migrate

import "hyperkv/internal/rdb"

// keepsAnnexes reports, by the INFO of a server, whether the server is a HyperKV, or Redis 8.8 or later.
func keepsAnnexes(info string) bool {
	major, minor := redisVersion(info)
	return field(info, "server_name") == "hyperkv" || major > 8 || major == 8 && minor >= 8
}

// KeepsStreamAnnexes reports whether an import into the server keeps the idempotent IDs and released entries of streams.
func (s *Survey) KeepsStreamAnnexes() bool { return s.annexes }

// An annexCommander is a commander for a server that knows XNACK, XCFGSET and XIDMPRECORD.
type annexCommander struct{ *commander }

// StreamReleased has no effect if the entry is gone.
func (c annexCommander) StreamReleased(p rdb.StreamPending) error {
	return c.command("XNACK", c.key, c.group, []byte("FAIL"), []byte("IDS"), number(1), streamID(p.ID),
		[]byte("RETRYCOUNT"), number(p.Count), []byte("FORCE"))
}

// StreamIdempotency leaves out the idempotent IDs of entries that are gone, because XIDMPRECORD refuses them.
func (c annexCommander) StreamIdempotency(s *rdb.StreamIdempotency) error {
	if !s.Used() {
		return nil
	}
	finder := entryFinder{exists: map[rdb.StreamID]bool{}}
	for _, p := range s.Producers {
		for _, iid := range p.IIDs {
			finder.exists[iid.Entry] = false
		}
	}
	if err := rdb.RawPayload(c.form, c.raw).Visit(&finder); err != nil {
		return err
	}
	err := c.command("XCFGSET", c.key, []byte("IDMP-DURATION"), number(s.DurationSeconds), []byte("IDMP-MAXSIZE"), number(s.Size))
	for _, p := range s.Producers {
		for _, iid := range p.IIDs {
			if err == nil && finder.exists[iid.Entry] {
				err = c.command("XIDMPRECORD", c.key, p.Name, iid.Name, streamID(iid.Entry))
			}
		}
	}
	return err
}

// An entryFinder notes which of some entries a stream has.
type entryFinder struct {
	rdb.Nothing
	exists map[rdb.StreamID]bool
}

func (f *entryFinder) StreamEntry(id rdb.StreamID, _ [][]byte) error {
	if _, wanted := f.exists[id]; wanted {
		f.exists[id] = true
	}
	return nil
}
