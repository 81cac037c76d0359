package archiving

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/archive"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// Restore makes a data directory of what an archive has of a second, as datatools.Restore does of a
// backup. It is an error if the archive does not have that second.
func (p *Place) Restore(ctx context.Context, choice Choice, dir string, force bool) error {
	if err := p.requireApart(dir); err != nil {
		return err
	}
	a, err := p.open(ctx)
	if err != nil {
		return err
	}
	chains, err := choice.chainsOf(a, p.command("list"))
	if err != nil {
		return err
	}
	chain := &chains[len(chains)-1]
	millis, shown := int64(math.MaxInt64), chain.ToMillis()
	if !choice.At.IsZero() {
		millis, shown = choice.At.UnixMilli(), choice.At.UnixMilli()
		if chain, err = chainAt(chains, millis); err != nil {
			return fmt.Errorf(`%w. "%s" shows all`, err, p.command("list"))
		}
	}
	if choice.Backup == 0 {
		if err := p.requireObvious(chains, chain, choice); err != nil {
			return err
		}
	}
	p.warnOfUnmarked(a.Chains, chain)
	dataset := chain.Dataset
	if chain.Partial() {
		dataset = "" // so that the backups of the restored server displace none of the cluster's
		p.sayGaps(chain)
	}
	return datatools.RestoreWith(p.Out, p.Meter, dir, force, func(to string) error {
		if err := p.unpack(ctx, a, chain, millis, to); err != nil {
			return fmt.Errorf("backup %d: %w", chain.Number, err)
		}
		if err := datatools.MarkDataset(to, dataset); err != nil {
			return err
		}
		p.say("backup %d, as of %s; keys whose deadline has passed since then expire when a server starts", chain.Number, second(shown))
		return nil
	})
}

// requireObvious returns an error unless a chain is the one that anybody would mean without --backup.
func (p *Place) requireObvious(all []archive.Chain, chain *archive.Chain, choice Choice) error {
	if other := lastOfOtherDataset(all, chain.Dataset); other != nil {
		datasets := fmt.Sprintf("the archive has several datasets, as after a server was wiped: --backup %d restores dataset %s, of %s, and --backup %d restores dataset %s, of %s",
			chain.Number, shortID(chain.Dataset), second(chain.ToMillis()), other.Number, shortID(other.Dataset), second(other.ToMillis()))
		if choice.At.IsZero() {
			return fmt.Errorf(`%s. "%s" shows all`, datasets, p.command("list"))
		}
		p.say("warning: %s. Backup %d has the time of --at", datasets, chain.Number)
	}
	if !chain.Partial() {
		return nil
	}
	text := fmt.Sprintf("%s\n--backup %d restores it all the same", datatools.DescribeGaps(fmt.Sprint("backup ", chain.Number), gapsOf(chain)), chain.Number)
	for _, c := range slices.Backward(all) {
		if !c.Partial() && c.Dataset == chain.Dataset {
			return fmt.Errorf("%s, and --backup %d restores the last full backup, of %s", text, c.Number, second(c.ToMillis()))
		}
	}
	return errors.New(text)
}

// unpack writes what a chain has of the second that begins at a time into an empty folder, durably.
func (p *Place) unpack(ctx context.Context, a *archive.Archive, chain *archive.Chain, millis int64, to string) error {
	needed := *chain
	if millis <= chain.FromMillis() && chain.Source != sourceFollower { // so that no damage of an increment is in its way
		needed.Last = chain.First
	}
	entries, err := a.Entries(ctx, &needed)
	if err != nil {
		return err
	}
	full, err := aboutOf(&entries[0])
	if err != nil {
		return err
	}
	last, count, err := changeAt(entries, millis)
	if err != nil {
		return err
	}
	next, users := last.Next, restoredUsers{part: last.Users}
	if chain.Source == sourceFollower && next == nil {
		return errors.New("it was interrupted before it had a state of the cluster: the next backup completes it, and --backup chooses an earlier one")
	}
	entries = entries[:count]
	m := full.Snapshot
	var logs *journal.Rebuilder
	if next != nil || count > 1 {
		if m == nil || m.Journal == nil {
			return errors.New("it has increments, and no snapshot that they follow")
		}
		if logs, err = journal.Rebuild(disk.OS{}, filepath.Join(to, datadir.Journal), m.ByPartition, m.Journal.Next, next); err != nil {
			return err
		}
		defer logs.Close()
	}
	p.Meter.Begin("reading backup "+strconv.Itoa(chain.Number), bytesOf(entries))
	err = a.Read(ctx, entries, func(entry int, part archive.Part, content io.Reader) error {
		if content = p.Meter.Reader(content); entry == 0 {
			return writeFile(to, part.Name, content)
		}
		if isUsers, err := users.take(part, content); isUsers {
			return err
		}
		log, err := strconv.ParseUint(part.Name, 10, 16)
		if err != nil {
			return fmt.Errorf("%q is no log", part.Name)
		}
		return logs.Add(int(log), content)
	})
	if err != nil || m == nil {
		return err
	}
	if m.Journal = nil; logs != nil {
		at, err := logs.Commit()
		if err != nil {
			return err
		}
		m.Journal = (*snapshots.Position)(&at)
	}
	if users.part == usersPart+unknownUsers {
		p.say("warning: backup %d has none of the cluster's users, because the follower's masteruser may not run ACL LIST", chain.Number)
	} else if len(users.block) > 0 {
		if err := datatools.RestoreUsers(to, m.Number, users.block); err != nil {
			return err
		}
	}
	return m.Write(disk.OS{}, filepath.Join(to, datadir.Snapshots))
}

func bytesOf(entries []archive.Entry) (n int64) {
	for i := range entries {
		n += entries[i].Bytes()
	}
	return n
}

// writeFile writes a part of a full backup into a data directory.
func writeFile(dir, name string, content io.Reader) error {
	top, _, _ := strings.Cut(name, "/")
	if !fs.ValidPath(name) || !filepath.IsLocal(name) || !slices.Contains([]string{datadir.Snapshots, datadir.Journal, datadir.Backend, datadir.BackendName}, top) {
		return fmt.Errorf("%q is no file of a data directory", name)
	}
	path := filepath.Join(dir, name)
	if err := (disk.OS{}).MakeDir(filepath.Dir(path)); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	if _, err = io.Copy(f, content); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return disk.OS{}.SyncDir(filepath.Dir(path))
}
