package importexport

import (
	"errors"
	"strings"

	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/migrate"
)

// ReadOptions say what may be left out of a source.
type ReadOptions struct {
	// SkipUnsupported leaves out what HyperKV cannot read, and what the destination cannot take. Without it either is an error.
	SkipUnsupported bool
	// CorruptTailBytesMax is how many corrupt bytes may be left out at the end of an AOF.
	CorruptTailBytesMax int64
}

// openSource is the function openSource under these options.
func (o ReadOptions) openSource(path string, r reporter) (migrate.Source, error) {
	s, err := openSource(path, r)
	return o.applyTo(s), err
}

// applyTo raises the limit that a redis.conf may have given to an AOF.
func (o ReadOptions) applyTo(s migrate.Source) migrate.Source {
	if log, ok := s.(*logSource); ok {
		log.corruptTailBytesMax = max(log.corruptTailBytesMax, o.CorruptTailBytesMax)
	}
	return s
}

// reportUnsupported ends one reading of the sources, which has returned readErr. It names all that this reading leaves out: in notes
// if that is allowed, and else in the error.
func (o ReadOptions) reportUnsupported(r reporter, readErr error) error {
	text := ""
	for i, inventory := range []*rdb.Inventory{r.unsupported, r.losses} {
		lines := inventory.Lines()
		*inventory = rdb.Inventory{}
		if o.SkipUnsupported {
			for _, line := range lines {
				r.leftOut(line)
			}
		} else if len(lines) > 0 {
			text += "the source has data that " + [...]string{"HyperKV", "the destination"}[i] + " does not support:\n  " + strings.Join(lines, "\n  ") + "\n"
		}
	}
	if text == "" {
		return readErr
	}
	return errors.Join(errors.New(text+"--skip-unsupported leaves this data out"), readErr)
}

// ignoreUnsupported is the Unsupported of a reading that loses nothing.
func ignoreUnsupported(*rdb.Key, string) {}
