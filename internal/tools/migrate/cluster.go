package migrate

import (
	"context"
	"fmt"
	"slices"

	"hyperkv/internal/rdb"
	"hyperkv/resp"
)

// Cluster is a cluster of HyperKV or of Redis as a Target. Leaders may change meanwhile, so keys go in batches that can be
// repeated: a key that is there with the same value is no conflict.
type Cluster struct {
	routes
	sameIndex func(rdb.Index, resp.Value) bool
	left      []Left
	// flushed and unflushed are as in a Server.
	flushed   bool
	unflushed error

	batch []entry
	names map[string]bool // in the batch
	bytes int
}

type entry struct {
	key rdb.Key
	raw []byte
}

// A batch has so many keys, or about so many bytes, of one database.
const (
	batchKeys  = 8192
	batchBytes = 4 << 20
)

// NewCluster writes to the cluster of a server. Close it when done.
func NewCluster(ctx context.Context, s *Survey, o ServerOptions) (*Cluster, error) {
	t := &Cluster{routes: routes{ctx: ctx, first: s.address, replace: o.Replace, servers: map[string]*Server{}}, sameIndex: o.SameIndex, names: map[string]bool{}}
	t.direct = t.reachesAll(s)
	if t.adopt(s); !o.Flush {
		return t, nil
	}
	t.flushed = true
	err := t.tellAll([]byte("PING")) // no primary is emptied while another cannot be reached
	if err == nil {
		t.unflushed, err = flushAll(t.tellAll)
	}
	if err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// Key implements Target.
func (t *Cluster) Key(k *rdb.Key, raw []byte) error {
	if n := len(t.batch); n > 0 && (n == batchKeys || t.bytes+len(raw) > batchBytes || t.batch[0].key.Database != k.Database || t.names[string(k.Name)]) {
		if err := t.End(); err != nil {
			return err
		}
	}
	e := entry{key: *k, raw: slices.Clone(raw)}
	e.key.Name = slices.Clone(k.Name)
	t.batch, t.names[string(k.Name)] = append(t.batch, e), true
	t.bytes += len(k.Name) + len(raw)
	return nil
}

// End implements Target. It sends the batch.
func (t *Cluster) End() (err error) {
	if t.bytes > batchBytes { // find the leader before a key goes in pieces
		err = t.step(func(s *Server, e *entry) error {
			return s.send(aboutKey(e.key.Name), encode([]byte("EXISTS"), e.key.Name))
		})
	}
	if err == nil {
		err = t.step(func(s *Server, e *entry) error { return s.Key(&e.key, e.raw) })
	}
	t.batch, t.bytes = nil, 0
	clear(t.names)
	return err
}

// step sends something about each key of the batch, and waits for all replies.
func (t *Cluster) step(send func(*Server, *entry) error) error {
	return t.insist(func() error {
		for i := range t.batch {
			s, err := t.server(t.hostOf(t.batch[i].key.Name))
			if err == nil {
				err = send(s, &t.batch[i])
			}
			if err != nil {
				return err
			}
		}
		for _, s := range t.servers {
			if err := s.End(); err != nil {
				return err
			}
		}
		return nil
	})
}

// Library implements Target.
func (t *Cluster) Library(source []byte) error {
	name, _ := rdb.FunctionName(source)
	load := func(s *Server) (refusal, err error) { return s.loadLibrary(source, t.replace || t.flushed) }
	switch err := t.onAll(load); {
	case err == nil || replyCode(err) == "" || passing(err):
		return err
	case libraryExists(err):
		return fmt.Errorf("the library of functions %q is there already: %w", name, err)
	default:
		t.left = append(t.left, Left{Library: name, Why: err})
		return nil
	}
}

// Left is Server.Left.
func (t *Cluster) Left() []Left { return t.left }

// Unflushed is Server.Unflushed.
func (t *Cluster) Unflushed() error { return t.unflushed }

// tellAll runs a command on each primary of a Redis Cluster. One node of a HyperKV runs it for all.
func (t *Cluster) tellAll(args ...[]byte) error {
	return t.onAll(func(s *Server) (refusal, err error) {
		v, err := s.ask(args...)
		return v.Err(), err
	})
}

// onAll is tellAll for a function that sends the commands.
func (t *Cluster) onAll(run func(*Server) (refusal, err error)) error {
	return t.insist(func() error {
		members := t.survey.primaries()
		if t.survey.own {
			members = []member{t.survey.self()}
		}
		for _, m := range members {
			s, err := t.server(m.host)
			if err != nil {
				return err
			}
			refusal, err := run(s)
			if err == nil {
				err = refusal
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}
