package redisload

import (
	"context"
	"os"
	"sync"

	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/fingerprint"
	"hyperkv/internal/rdb"
)

// hasSameData reports whether an RDB file has the dataset of an engine, as the dump.rdb and the AOF of a Redis have after a
// clean stop. A file that cannot be read has not.
func hasSameData(ctx context.Context, e *engine.Engine, path string) (bool, error) {
	held := &datasetSum{nowMillis: e.NowMillis()}
	if _, err := snapshot.Take(ctx, e, snapshot.Options{Native: true, Reuse: true}, held); err != nil {
		return false, err
	}
	file, err := os.Open(path)
	if err != nil {
		return false, nil
	}
	defer file.Close()
	saved := &datasetSum{nowMillis: held.nowMillis}
	f, err := rdb.OpenFile(file)
	if err == nil {
		err = saved.addBody(&f.Body, f.Next)
	}
	return err == nil && saved.sum == held.sum, nil
}

// A datasetSum adds up the hashes of keys, function libraries and the names of search indexes, so that their order does not
// matter. It is a snapshot.Sink. Safe for concurrent use.
type datasetSum struct {
	nowMillis int64
	mu        sync.Mutex // guards sum
	sum       fingerprint.Sum
}

// Write implements snapshot.Sink.
func (s *datasetSum) Write(_ int, b snapshot.Block) error {
	body := &rdb.Body{Reader: rdb.NewBytesReader(b.Bytes)}
	return s.addBody(body, body.Next)
}

func (s *datasetSum) addBody(body *rdb.Body, next func() (*rdb.Key, error)) error {
	body.Function = func(source []byte) error { return s.add(fingerprint.OfString(source)) }
	body.Index = func(x rdb.Index) error { return s.add(fingerprint.OfString([]byte(x.String()))) }
	for {
		k, err := next()
		if k == nil {
			return err
		}
		sum, err := fingerprint.OfKey(body.Reader, k, s.nowMillis)
		if err != nil {
			return err
		}
		_ = s.add(sum)
	}
}

// add returns nil, for the functions of an rdb.Body.
func (s *datasetSum) add(sum fingerprint.Sum) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sum[0] += sum[0]
	s.sum[1] += sum[1]
	return nil
}
