package importexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/importexport/internal/autoindex"
	"hyperkv/internal/tools/migrate"
	"hyperkv/resp"
)

// planIndex reports whether an index has to be made. It runs before the first write. An existing index is never replaced, also
// with Replace: its definition may be the user's own work, and may keep new records out.
func (o *ImportOptions) planIndex(ctx context.Context, x *autoindex.Index, r reporter) (isMissing bool, err error) {
	info, err := indexInfo(ctx, o.To, x.Name)
	if refusal, isRefusal := errors.AsType[resp.Error](err); isRefusal {
		said := strings.ToLower(refusal.Error())
		if strings.Contains(said, "no such index") || strings.Contains(said, "unknown index") || strings.Contains(said, "not found") {
			return true, nil
		}
	}
	if err != nil {
		return false, fmt.Errorf("--index: %s: FT.INFO: %w; nothing was written", o.To.Host, err)
	} else if o.Flush {
		return true, nil
	}
	if difference := x.Difference(info); difference != "" {
		return false, fmt.Errorf("the index %q exists with another definition: %s. Drop it with FT.DROPINDEX, choose another name, or leave out --index; "+
			"nothing was written. This index would fit:\n  %s", x.Name, difference, x.Create())
	}
	r.note("the index %q exists with the same fields, and is kept", x.Name)
	return false, nil
}

func indexInfo(ctx context.Context, a migrate.Address, name string) (resp.Value, error) {
	network := "tcp"
	if strings.Contains(a.Host, "/") {
		network = "unix"
	}
	c, err := client.Dial(ctx, client.Options{
		Network: network, Address: a.Host, TLS: a.TLS, User: a.User, Password: a.Password, PasswordOptional: a.PasswordOptional,
		Patience: cmp.Or(max(a.Patience, 0), time.Minute),
	})
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	return c.Do("FT.INFO", name)
}

// createIndex makes the index of an import whose keys have arrived.
func createIndex(server destination, x *autoindex.Index) error {
	err := server.Index(rdb.Index{Name: x.Name, Args: x.Args()})
	if left := server.Left(); err == nil && len(left) > 0 {
		err = left[0].Why
	}
	if err != nil {
		return fmt.Errorf("the keys were imported, but the index was not made: %w\n  %s", err, x.Create())
	}
	return nil
}

// summarize tells the user what the records have become.
func (o *ImportOptions) summarize(s *recordSource) error {
	kind := "hashes"
	if s.asJSON {
		kind = "JSON documents"
	}
	s.r.note("the records are %s, with keys such as %.100q", kind, s.exampleKey)
	if s.index == nil || o.Records.Stdout == nil {
		return nil
	}
	_, err := fmt.Fprintf(s.r.progress.Beside(o.Records.Stdout), "%s\n%s\n", s.index.Create(), s.index.Example())
	return err
}
