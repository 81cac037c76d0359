package importexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"hyperkv/internal/config"
	"hyperkv/internal/tools/migrate"
)

// ImportOptions say what goes where.
type ImportOptions struct {
	Paths []string // of files and folders
	// From is a running server, or any node of a cluster; without a host there is none.
	From migrate.Address
	// To is the server that the data goes to. Without a host, only the settings of a redis.conf
	// are printed.
	To migrate.Address
	// Flush deletes the keys and libraries of To, once all sources have been read to their ends.
	Replace, Flush bool
	// SinglePass writes while it reads, without checking the sources first. Flush overrides it, and so do records.
	SinglePass bool
	ReadOptions
	// Records concerns the paths that are CSV, JSON objects or folders of documents.
	Records RecordOptions

	Settings io.Writer // gets the settings of a redis.conf
	Messages io.Writer
}

// importConnections is over how many connections keys go to the server, if it has cores for
// as many.
const importConnections = 4

// Import loads what Redis or HyperKV have left on disk, or have at present, into a running server or cluster.
// It also loads a user's own records; see RecordOptions.
// With datatools.ErrPartial all was imported, and a source was a stopped node which lacks slots.
func Import(ctx context.Context, o ImportOptions) error {
	r := newReporter(o.Messages, "importing")
	done := false
	defer func() {
		if summary := r.stop(); done {
			fmt.Fprintln(o.Messages, "imported "+summary)
		}
	}()
	own, err := o.openRecords(ctx, r)
	if err != nil {
		return err
	}
	var sources []migrate.Source
	if own != nil {
		defer own.close()
		sources, o.SinglePass = []migrate.Source{own}, false
	} else if sources, err = o.open(r); err != nil || len(sources) == 0 && o.From.Host == "" {
		return err
	}
	if o.To.Host == "" {
		return errNoDestination
	}
	if err := raiseStake(o.stake(), sources...); err != nil {
		return fmt.Errorf("%w; nothing was deleted or written", err)
	}
	to, err := migrate.Look(ctx, o.To)
	if err != nil {
		return err
	}
	if o.From.Host != "" {
		s, err := o.openServer(ctx, to, r)
		if err != nil {
			return err
		}
		sources = append(sources, s)
	}
	if o.Flush || !o.SinglePass {
		var release func()
		if sources, release, err = o.preflight(ctx, to, sources, r); err != nil {
			return err
		}
		defer release()
	}
	needsIndex := false
	if own != nil && own.index != nil {
		if needsIndex, err = o.planIndex(ctx, own.index, r); err != nil {
			return err
		}
	}
	server, err := o.connect(ctx, to)
	if err != nil {
		return err
	}
	defer server.Close()
	if why := server.Unflushed(); why != nil {
		r.note("the libraries of functions were not deleted: %s answers FUNCTION FLUSH with %q", o.To.Host, why)
	}
	target := r.countLosses(r.count(server), capacityOf(to))
	for _, s := range sources {
		if err = s.Copy(ctx, target); err != nil {
			break
		}
	}
	if err == nil {
		err = target.End()
	}
	// Even after a preflight: a running Redis may have replaced its file since.
	if err := o.reportUnsupported(r, err); err != nil {
		return err
	}
	if needsIndex {
		if err := createIndex(server, own.index); err != nil {
			return err
		}
	}
	if own != nil {
		if err := o.summarize(own); err != nil {
			return err
		}
	}
	for _, left := range server.Left() {
		what := cmp.Or(left.Index, fmt.Sprintf("the function library %q", left.Library))
		r.losses.Add(fmt.Sprintf("%s: %s answers %q", what, o.To.Host, left.Why))
	}
	if err := o.reportUnsupported(r, nil); err != nil {
		return fmt.Errorf("%w; everything else was imported", err)
	}
	done = true
	return partialError(sources...)
}

// A destination is a server or a cluster.
type destination interface {
	migrate.Target
	Left() []migrate.Left
	Unflushed() error
	Close()
}

func (o *ImportOptions) connect(ctx context.Context, to *migrate.Survey) (destination, error) {
	how := migrate.ServerOptions{Replace: o.Replace, Flush: o.Flush, SameIndex: isSameIndex}
	if to.Clustered() {
		return migrate.NewCluster(ctx, to, how)
	}
	return migrate.NewSpread(ctx, o.To, how, importConnections)
}

func (o *ImportOptions) openServer(ctx context.Context, to *migrate.Survey, r reporter) (migrate.Source, error) {
	from, err := migrate.Look(ctx, o.From)
	if err != nil {
		return nil, err
	}
	if from.Same(to) {
		return nil, errors.New("--from and --to are the same server or cluster")
	}
	return from.Source(ctx, newServerSource(o.From, r).Sync)
}

// open finds out what the paths are, before anything is done. Of a redis.conf the settings are
// printed; without a server that is all.
func (o *ImportOptions) open(r reporter) (sources []migrate.Source, err error) {
	for _, path := range o.Paths {
		if !config.IsRedisConf(path) {
			s, err := o.openSource(path, r)
			if err != nil {
				return nil, err
			}
			sources = append(sources, s)
			continue
		}
		conf, err := config.ReadRedisConf(path)
		if err != nil {
			return nil, err
		}
		text, notes, err := conf.YAML()
		if err != nil {
			return nil, err
		}
		for _, note := range notes {
			r.note("%s", note)
		}
		if _, err := fmt.Fprintf(o.Settings, "# Made from %s by \"hyperkv import\".\n\n%s", path, text); err != nil {
			return nil, err
		}
		if o.To.Host == "" {
			continue
		}
		s, err := sourceOfConf(conf, r)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		sources = append(sources, o.applyTo(s))
	}
	return sources, nil
}
