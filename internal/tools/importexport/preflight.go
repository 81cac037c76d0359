package importexport

import (
	"context"
	"fmt"
	"time"

	"hyperkv/internal/fingerprint"
	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/migrate"
)

// preflight reads all sources to their ends and checks each value, before anything is written or deleted. It
// returns the sources to import in their place, and done, which frees them.
//
// Files are read a second time. The dataset of a server is kept in a spool, since a second SYNC can fail
// where the first did not, and since that server may be a replica of the one that is flushed.
func (o *ImportOptions) preflight(ctx context.Context, to *migrate.Survey, sources []migrate.Source, r reporter) (checked []migrate.Source, done func(), err error) {
	r.progress.Begin("checking the source", 0)
	values := newDatasetCheck(r, to.IsHyperKV())
	defer values.close()
	check := &databaseCheck{Target: r.count(r.countLosses(values, capacityOf(to))), bytes: map[int]int64{}, nowMillis: time.Now().UnixMilli()}
	if _, isJSON := sources[0].(*jsonSource); o.Flush && !o.Replace && (isJSON || len(sources) > 1) {
		check.seen = map[fingerprint.Sum]uint64{}
	}
	checked, done = append(checked, sources...), func() {}
	for i, s := range sources {
		var t migrate.Target = check
		if o.From.Host != "" && i == len(sources)-1 {
			kept, failed := newSpool(check, r)
			if err = failed; err != nil {
				break
			}
			t, checked[i], done = kept, kept, kept.close
		}
		if err = s.Copy(ctx, t); err == nil {
			err = t.End()
		}
		if err != nil {
			break
		}
	}
	if err = o.reportUnsupported(r, err); err == nil {
		err = migrate.HasDatabase(ctx, o.To, check.highest)
	}
	if err == nil {
		err = to.CheckRoom(ctx, check.bytes)
	}
	if err != nil {
		done()
		if o.Flush {
			return nil, nil, fmt.Errorf("%w; nothing was deleted or written", err)
		}
		return nil, nil, fmt.Errorf("%w; nothing was written", err)
	}
	r.progress.Begin("importing", 0)
	return checked, done, nil
}

// A databaseCheck notes the highest database that has a key, and the size of the keys that have not expired.
type databaseCheck struct {
	migrate.Target
	highest   int
	bytes     map[int]int64 // by database
	nowMillis int64
	// seen has a hash of each value and TTL, by a hash of its key and database. It is nil unless a key that repeats would stop
	// the import after the flush.
	seen map[fingerprint.Sum]uint64
}

func (c *databaseCheck) Key(k *rdb.Key, raw []byte) error {
	c.highest = max(c.highest, k.Database)
	if k.Deadline == 0 || k.Deadline > c.nowMillis {
		c.bytes[k.Database] += int64(len(k.Name) + len(raw))
		if c.seen != nil && c.conflicts(k, raw) {
			return fmt.Errorf("the key %.64q in database %d comes twice, with different values or TTLs: --replace keeps the last", k.Name, k.Database)
		}
	}
	return c.Target.Key(k, raw)
}

// conflicts notes a key, and reports whether the key has come before with other content.
func (c *databaseCheck) conflicts(k *rdb.Key, raw []byte) bool {
	name := fingerprint.OfString(k.Name)
	name[0] += uint64(k.Database)
	value, _ := fingerprint.Of(rdb.RawPayload(k.Type, raw), c.nowMillis) // the datasetCheck reports a corrupt value
	content := value[0] + uint64(k.Deadline)
	before, again := c.seen[name]
	c.seen[name] = content
	return again && before != content
}
