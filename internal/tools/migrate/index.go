package migrate

import (
	"fmt"

	"hyperkv/internal/rdb"
	"hyperkv/resp"
)

// Index implements Target. Redis passes over the definition.
func (t *RDBFile) Index(x rdb.Index) error {
	t.file.Index(x)
	return nil
}

// Index implements Target.
func (t *RESP) Index(x rdb.Index) error {
	t.database = x.Database
	commands := encode([]byte("SELECT"), number(int64(x.Database)))
	for _, command := range x.Commands() {
		commands = append(commands, encode(command...)...)
	}
	return t.write(commands)
}

// Index implements Target.
func (t *JSON) Index(x rdb.Index) error {
	l := &t.line
	list := func(head string, count int, item func(i int)) {
		l.plain(head + "[")
		for i := range count {
			if i > 0 {
				l.plain(",")
			}
			item(i)
		}
		l.plain("]")
	}
	t.begin(`{"database":`)
	l.number(int64(x.Database))
	if groups := x.Words.Groups(); x.IsDictionary() {
		l.plain(`,"dictionary":`)
		l.text([]byte(x.Name))
		list(`,"words":`, len(groups), func(i int) { l.text(groups[i][0]) })
	} else {
		l.plain(`,"index":`)
		l.text([]byte(x.Name))
		list(`,"arguments":`, len(x.Args), func(i int) { l.text([]byte(x.Args[i])) })
		list(`,"aliases":`, len(x.Aliases), func(i int) { l.text([]byte(x.Aliases[i])) })
		if len(groups) > 0 {
			list(`,"synonyms":`, len(groups), func(i int) { list("", len(groups[i]), func(j int) { l.text(groups[i][j]) }) })
		}
	}
	return l.err
}

// Index implements Target.
func (s *Server) Index(x rdb.Index) error {
	refusal, err := s.createIndex(x, s.replace, s.sameIndex)
	if refusal != nil {
		s.Left = append(s.Left, Left{Index: x.String(), Why: refusal})
	}
	return err
}

// createIndex returns the server's first error reply, or an error of the connection.
func (s *Server) createIndex(x rdb.Index, replace bool, same func(rdb.Index, resp.Value) bool) (refusal, err error) {
	if x.Database != s.database {
		v, err := s.ask([]byte("SELECT"), number(int64(x.Database)))
		if err != nil || v.Err() != nil {
			return v.Err(), err
		}
		s.database = x.Database
	}
	commands := x.Commands()
	if len(commands) == 0 { // a dictionary without words
		return nil, nil
	}
	v, err := s.ask(commands[0]...)
	switch exists := err == nil && v.Err() != nil && libraryExists(v.Err()); { // in the same words
	case exists && replace:
		if _, err = s.ask([]byte("FT.DROPINDEX"), []byte(x.Name)); err == nil {
			v, err = s.ask(commands[0]...)
		}
	case exists && same != nil:
		refusal = resp.Error(string(v.Str)) // the next reply takes the place of this one
		if v, err = s.ask([]byte("FT.INFO"), []byte(x.Name)); err != nil || !same(x, v) {
			return refusal, err
		}
	}
	for _, command := range commands[1:] {
		if err == nil && v.Err() == nil {
			v, err = s.ask(command...)
		}
	}
	return v.Err(), err
}

// Index implements Target.
func (t *Spread) Index(x rdb.Index) error { return t.servers[0].Index(x) }

// Index implements Target. One node makes an index for all, also in a Redis Cluster.
func (t *Cluster) Index(x rdb.Index) error {
	return t.insist(func() error {
		s, err := t.server(t.survey.self().host)
		if err != nil {
			return err
		}
		refusal, err := s.createIndex(x, t.replace, t.sameIndex)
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
	seen map[string]bool // by kind and name, since a Redis has them only in database 0
}

func (o indexesOnce) Index(x rdb.Index) error {
	key := fmt.Sprintf("%t %s", x.IsDictionary(), x.Name)
	if o.seen[key] {
		return nil
	}
	o.seen[key] = true
	return o.Target.Index(x)
}
