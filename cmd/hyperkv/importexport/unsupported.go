package importexport

import (
	"errors"
	"strings"

	"hyperkv/internal/rdb"
	"hyperkv/migrate"
)

// ReadOptions say what may be left out of a source.
type ReadOptions struct {
	// SkipUnsupported leaves out the keys and AOF commands that HyperKV does not have. Without it they are an error.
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

// reportUnsupported ends one reading of the sources, which has returned readErr. It names all unsupported keys and
// commands of that reading: in notes if they may be left out, and else in the error.
func (o ReadOptions) reportUnsupported(r reporter, readErr error) error {
	lines := r.unsupported.Lines()
	*r.unsupported = rdb.Inventory{}
	if o.SkipUnsupported {
		for _, line := range lines {
			r.leftOut(line)
		}
	} else if len(lines) > 0 {
		return errors.Join(errors.New("the source has data that HyperKV does not support:\n  "+strings.Join(lines, "\n  ")+
			"\n--skip-unsupported leaves this data out"), readErr)
	}
	return readErr
}

// ignoreUnsupported is the Unsupported of a reading that loses nothing, or that is followed by another reading.
func ignoreUnsupported(*rdb.Key, string) {}
