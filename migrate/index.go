package migrate

import (
	"fmt"

	"hyperkv/internal/rdb"
)

// An IndexTarget is a Target that also takes the definitions of search indexes. A server that refuses a definition goes on without
// it, since all keys are there.
type IndexTarget interface {
	Target
	Index(x rdb.Index) error
}

var _ = []IndexTarget{(*RDBFile)(nil), (*RESP)(nil), (*JSON)(nil), (*Server)(nil), (*Spread)(nil), (*Cluster)(nil)}

// IndexTaker returns the Index of an IndexTarget. For another Target the function does nothing.
func IndexTaker(t Target) func(rdb.Index) error {
	if taker, takesIndexes := t.(IndexTarget); takesIndexes {
		return taker.Index
	}
	return func(rdb.Index) error { return nil }
}

// Index implements IndexTarget. Redis passes over the definition.
func (t *RDBFile) Index(x rdb.Index) error {
	t.file.Index(x)
	return nil
}

// Index implements IndexTarget.
func (t *RESP) Index(x rdb.Index) error {
	t.database = x.Database
	commands := encode([]byte("SELECT"), number(int64(x.Database)))
	for _, command := range x.Commands() {
		commands = append(commands, encode(command...)...)
	}
	return t.write(commands)
}

// Index implements IndexTarget.
func (t *JSON) Index(x rdb.Index) error {
	l := &t.line
	list := func(name string, texts []string) {
		l.plain(`,"` + name + `":[`)
		for i, text := range texts {
			if i > 0 {
				l.plain(",")
			}
			l.text([]byte(text))
		}
		l.plain("]")
	}
	l.plain(`{"database":`)
	l.number(int64(x.Database))
	l.plain(`,"index":`)
	l.text([]byte(x.Name))
	list("arguments", x.Args)
	list("aliases", x.Aliases)
	l.plain("}\n")
	return l.err
}

// Index implements IndexTarget.
func (s *Server) Index(x rdb.Index) error {
	refusal, err := s.createIndex(x, s.replace)
	if refusal != nil {
		s.Left = append(s.Left, Left{Index: x.String(), Why: refusal})
	}
	return err
}

// createIndex returns the server's first error reply, or an error of the connection.
func (s *Server) createIndex(x rdb.Index, replace bool) (refusal, err error) {
	if x.Database != s.database {
		v, err := s.ask([]byte("SELECT"), number(int64(x.Database)))
		if err != nil || v.Err() != nil {
			return v.Err(), err
		}
		s.database = x.Database
	}
	commands := x.Commands()
	v, err := s.ask(commands[0]...)
	if err == nil && replace && v.Err() != nil && libraryExists(v.Err()) { // in the same words
		if _, err = s.ask([]byte("FT.DROPINDEX"), []byte(x.Name)); err == nil {
			v, err = s.ask(commands[0]...)
		}
	}
	for _, alias := range commands[1:] {
		if err == nil && v.Err() == nil {
			v, err = s.ask(alias...)
		}
	}
	return v.Err(), err
}

// Index implements IndexTarget.
func (t *Spread) Index(x rdb.Index) error { return t.servers[0].Index(x) }

// Index implements IndexTarget. One node makes an index for all, also in a Redis Cluster.
func (t *Cluster) Index(x rdb.Index) error {
	return t.insist(func() error {
		s, err := t.server(t.survey.self().host)
		if err != nil {
			return err
		}
		refusal, err := s.createIndex(x, t.replace)
		if refusal != nil && passing(refusal) {
			return fmt.Errorf("%v: %w", x, refusal)
		} else if refusal != nil {
			t.left = append(t.left, Left{Index: x.String(), Why: refusal})
		}
		return err
	})
}

// indexesOnce passes over the indexes that another primary has had.
type indexesOnce struct {
	Target
	seen map[string]bool // by name, since a Redis has them only in database 0
}

func (o indexesOnce) Index(x rdb.Index) error {
	if o.seen[x.Name] {
		return nil
	}
	o.seen[x.Name] = true
	return IndexTaker(o.Target)(x)
}
