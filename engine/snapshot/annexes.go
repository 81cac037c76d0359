package snapshot

import "hyperkv/internal/rdb"

// tellAnnexesLeftOut tells the server log and the reader of the snapshot that streams have lost their annexes, if any have.
func (c *Cut) tellAnnexesLeftOut(sink Sink) error {
	var streams int64
	for _, t := range c.takers {
		streams += t.annexesLeftOut.Load()
	}
	if streams == 0 {
		return nil
	}
	c.log.Warn("a snapshot for Redis, Valkey or an export leaves out the idempotent IDs (IDMP) of streams, "+
		"and gives their released entries (XNACK) to a consumer with an empty name", "streams", streams)
	w := rdb.NewPlainWriter(portableVersion)
	w.SayAnnexesLeftOut()
	return sink.Write(c.takers[0].shard.Index, Block{Bytes: w.Take(nil), AnnexesLeftOut: true})
}
