package archiving

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"hyperkv/internal/progress"
	"hyperkv/internal/quantity"
	"hyperkv/internal/shell"
	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/archive"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
)

// A Place is an archive, with where a command says what it does to it.
type Place struct {
	Store archive.Store
	Key   *archive.Key
	Out   io.Writer
	Meter *progress.Meter
	// Flags reach and decrypt the archive. The commands that messages suggest repeat them.
	Flags []string
}

// command returns the line that runs a subcommand of "hyperkv backup" on the archive.
func (p *Place) command(subcommand string, flags ...string) string {
	return shell.Join(slices.Concat([]string{"hyperkv", "backup", subcommand, shell.Path(p.Store.String())}, flags, p.Flags)...)
}

func (p *Place) say(format string, args ...any) { fmt.Fprintf(p.Out, format+"\n", args...) }

// requireApart is an error if the archive and a data directory are in each other.
func (p *Place) requireApart(dir string) error {
	if folder, is := p.Store.(archive.Folder); is {
		return datatools.RequireApart(dir, string(folder))
	}
	return nil
}

// Options say what is backed up, and how.
type Options struct {
	Source datatools.Source
	// Full begins a new chain in any case, and FullEvery when the last is so old; 0 for never.
	Full      bool
	FullEvery time.Duration
	// HoldBytes is how much of its log the server keeps for the next backup.
	HoldBytes int64
	Keep      archive.Retention
	// scheduled says that the directory is never taken, because its server may be about to start.
	scheduled bool
}

// incrementsMax bounds a chain, all of whose entries a restore reads one after the other.
const incrementsMax = 10_000

// A run is one backup. It belongs to one goroutine.
type run struct {
	*Place
	Options
	editor *archive.Editor
	// resume is that of the last chain. The chain goes on unless broken says why not.
	resume resume
	broken string
	// dataset is the ID of the source's data.
	dataset string
	partial bool // the run has added a partial backup
	// followsMarks says that the source is the follower of a cluster: see marks.go.
	followsMarks bool
}

// Backup adds to an archive all that was done before the call, and removes the chains that need
// not be kept. Wherever it ends, the archive has all that it had. The error is datatools.ErrPartial if all has
// gone well, and the backup that was added is partial.
func (p *Place) Backup(ctx context.Context, o Options) (err error) {
	if err := p.checkSource(o.Source.Dir); err != nil {
		return err
	}
	defer func() {
		if errors.Is(err, archive.ErrFull) {
			err = fmt.Errorf("%w\nto make room: %s", err, p.command("prune", retentionFlags(cmp.Or(o.Keep, archive.Retention{Last: 1}))...))
		}
	}()
	r := &run{Place: p, Options: o}
	if r.editor, err = archive.Edit(ctx, p.Store, p.Key, true); err != nil {
		return err
	}
	defer func() {
		if failed := r.editor.Close(ctx); err == nil {
			err = failed
		}
		if err == nil && r.partial {
			err = datatools.ErrPartial
		}
	}()
	if err := r.editor.Sweep(ctx); err != nil { // not worth a backup that is missed
		r.say("note: %v", err)
	}
	if err := label(ctx, r.editor); err != nil {
		return err
	}
	if err := r.add(ctx); err != nil {
		return err
	}
	return p.prune(ctx, r.editor, o.Keep)
}

func (p *Place) checkSource(dir string) error {
	if info, err := os.Stat(dir); err != nil {
		return err
	} else if !info.IsDir() {
		return fmt.Errorf("%s is not a directory", dir)
	}
	return p.requireApart(dir)
}

func (r *run) add(ctx context.Context) (err error) {
	if text := r.editor.Catalog().Resume; text != nil {
		if err := json.Unmarshal(text, &r.resume); err != nil {
			return fmt.Errorf("the catalog is not in a format that this HyperKV knows: %w", err)
		}
	}
	var lock *datadir.Lock
	var server *datatools.Server
	if r.scheduled {
		server, err = r.Source.Server(ctx)
	} else {
		lock, server, err = r.Source.Take(ctx)
	}
	if lock != nil {
		defer lock.Release()
	}
	if err == nil && server != nil {
		server, err = r.awaitFirstSync(ctx, server)
	}
	var now journal.Time
	if err == nil && server != nil && server.Logged {
		r.followsMarks = server.FollowsCluster || server.IsDown && r.resume.Seen.Mark
		if r.follows() && r.followsMarks != r.resume.Seen.Mark {
			r.broken = "the server has begun or ceased to follow a cluster"
		}
		if now, err = r.awaitTime(ctx); err == nil && r.followsMarks && now.Millis == 0 {
			err = errNoMark
		}
	} else if err == nil && server != nil && server.FollowsCluster {
		r.say("note: without the AOF, the snapshot of a cluster's follower may have a write and lack an earlier one of another shard group")
	}
	increments := 0
	if c := r.last(); c != nil {
		increments = c.Increments
	}
	// Also after an error: a server that is gone has left its last seconds.
	if err := errors.Join(err, r.follow(ctx)); err != nil {
		return err
	}
	if err := r.noteServerKeys(ctx, server, now); err != nil {
		return err
	}
	if r.dataset, err = r.identify(ctx, server != nil); err != nil {
		return err
	}
	r.dataset = cmp.Or(now.Cluster, r.dataset) // a follower has the dataset of its cluster
	switch {
	case server == nil && !r.Full && r.hasStoppedAtMark():
		r.sayDone("the follower is not running", 0)
	case server == nil:
		err = r.copyDirectory(ctx)
	case now.Millis == 0 || r.broken != "" || !r.follows() || r.fullIsDue():
		err = r.copySnapshot(ctx, server, now)
	case r.last().Increments == increments:
		r.sayDone("no change", 0)
	}
	if err == nil {
		r.markSource()
	}
	return err
}

// awaitFirstSync keeps the archive from saying that the dataset was empty, when a replica has merely not got it yet.
func (r *run) awaitFirstSync(ctx context.Context, server *datatools.Server) (_ *datatools.Server, err error) {
	for began := time.Now(); err == nil && server.AwaitsFirstSync; server, err = r.Source.Server(ctx) {
		if time.Since(began) > timePatience {
			return nil, errors.New("the replica has no data, because it has not synchronized with its primary yet: see master_link_status in its INFO")
		}
		time.Sleep(10 * timePoll)
	}
	return server, err
}

// last is the last chain, nil if there is none.
func (r *run) last() *archive.Chain {
	if chains := r.editor.Catalog().Chains; len(chains) > 0 {
		return &chains[len(chains)-1]
	}
	return nil
}

func (r *run) fullIsDue() bool {
	c := r.last()
	return r.Full || c.Increments >= incrementsMax ||
		r.FullEvery > 0 && c.Increments > 0 && time.Since(time.UnixMilli(c.FromMillis())) >= r.FullEvery
}

func (r *run) journalDir() string { return filepath.Join(r.Source.Dir, datadir.Journal) }

func (r *run) removeHold() error {
	return journal.RemoveHold(disk.OS{}, r.journalDir(), r.editor.Catalog().ID)
}

// sayDone says what a chain has got.
func (r *run) sayDone(what string, bytes int64) {
	c := r.last()
	r.say("backup %d: %s, %s stored; it restores up to %s", c.Number, what, quantity.Bytes(bytes), second(c.ToMillis()))
}
