package doctor

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"hyperkv/internal/config"
	"hyperkv/internal/quantity"
	"hyperkv/internal/shell"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
)

const (
	// The probe syncs so many blocks, one after the other, and begins with none after probeTime.
	probeBlocks     = 32
	probeBlockBytes = 4 << 10
	probeTime       = time.Second

	// alwaysSyncMax is how long a sync may take where each write waits for one, and everysecSyncMax where one is due
	// each second.
	alwaysSyncMax   = 10 * time.Millisecond
	everysecSyncMax = 500 * time.Millisecond
	// syncsPerElection have to fit into cluster_election_timeout.
	syncsPerElection = 3

	// freeBytesMin is what a disk should have left however small the data is.
	freeBytesMin = 256 << 20
)

// checkDisk looks at the file system of data_dir, and times syncs there.
func checkDisk(ctx context.Context, e *exam, f *findings) {
	c := e.settings
	switch {
	case e.process == nil:
		skipElsewhere(e, f)
		return
	case c == nil:
		skipWithoutSettings(e, f)
		return
	case !c.AOFEnabled && !c.SnapshotEnabled && !c.EnableClustering && c.StorageBackend == backend.Memory:
		f.add(Skipped, "Persistence is disabled.")
		return
	}
	const asItsUser = "Run the doctor as the user of the server."
	dir, found := dataFolder(e)
	if !found {
		f.add(Note, "The data directory %s is not accessible from here.", c.DataDir).advise(asItsUser)
		return
	}
	if v, err := e.Machine.Volume(dir); err == nil {
		checkVolume(e, v, f)
	}
	took, err := timeSyncs(ctx, e.Machine, dir)
	switch {
	case errors.Is(err, fs.ErrPermission):
		f.add(Note, "fsync was not timed: this user cannot write to %s.", dir).advise(asItsUser)
	case err != nil:
		f.add(Problem, "A file in %s cannot be written and synced.", dir).because(err).advise("Check that the disk has free space and is mounted read-write, and read the kernel log.")
	default:
		judgeSyncs(c, took, f)
	}
}

// dataFolder is data_dir as this process reaches it; before a start, the folder in which it would be made.
func dataFolder(e *exam) (dir string, found bool) {
	dir = e.settings.DataDir
	if e.server == nil {
		for _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && filepath.Dir(dir) != dir; _, err = os.Stat(dir) {
			dir = filepath.Dir(dir)
		}
		return dir, true
	}
	// The server may have other mounts. Its lock tells its folder from another one of that name.
	for _, dir := range []string{dir, filepath.Join("/", e.process.dir, "root", dir)} {
		if h := datadir.ReadHolder(dir); h != nil && h.RunID == e.server.info["run_id"] {
			return dir, true
		}
	}
	return "", false
}

func checkVolume(e *exam, v Volume, f *findings) {
	if v.InMemory {
		f.add(Warning, "%s is on a file system in memory: its files use RAM, and are lost at a reboot.", e.settings.DataDir).
			advise("Put data_dir on a disk. For a cache, turn aof_enabled and snapshot_enabled off.")
	}
	need := int64(freeBytesMin)
	if e.server != nil {
		need = max(need, e.server.info.number("used_memory_dataset"))
	}
	if v.TotalBytes > 0 && v.FreeBytes < need {
		f.add(Warning, "The disk of %s has %s free, and the AOF and the next snapshot may need %s. When the disk is full, the server refuses writes or stops.",
			e.settings.DataDir, quantity.Bytes(v.FreeBytes), quantity.Bytes(need)).
			advise("Free space or enlarge the disk. A lower snapshot_keep retains fewer snapshots and less of the AOF.")
	}
}

// timeSyncs writes as a log does, into room that was reserved, and returns how long each sync took, the shortest first.
func timeSyncs(ctx context.Context, m Machine, dir string) (took []time.Duration, err error) {
	name := filepath.Join(dir, ".doctor-"+rand.Text())
	file, err := m.Disk.Create(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	// Without a name, nothing is left of it however this process ends.
	if err := errors.Join(m.Disk.Remove(name), file.Reserve(probeBlocks*probeBlockBytes)); err != nil {
		return nil, err
	}
	block := make([]byte, probeBlockBytes)
	rand.Read(block) // which no file system compresses
	for first := m.Now(); len(took) == 0 || len(took) < probeBlocks && m.Now().Sub(first) < probeTime && ctx.Err() == nil; {
		if _, err := file.WriteAt(block, int64(len(took))*probeBlockBytes); err != nil {
			return nil, err
		}
		began := m.Now()
		if err := file.Sync(); err != nil {
			return nil, err
		}
		took = append(took, m.Now().Sub(began))
	}
	slices.Sort(took)
	return took, nil
}

func judgeSyncs(c *config.Config, took []time.Duration, f *findings) {
	const faster = "Put data_dir on a faster or dedicated disk"
	median, longest := took[len(took)/2].Round(time.Microsecond), took[len(took)-1].Round(time.Microsecond)
	millis, _ := strconv.ParseInt(c.Text("cluster_election_timeout"), 10, 64)
	election := time.Duration(millis) * time.Millisecond
	logged := c.AOFEnabled || c.EnableClustering
	switch {
	case c.EnableClustering && syncsPerElection*median > election:
		f.add(Warning, "An fsync takes %v, and cluster_election_timeout is %v: leader elections may repeat.", median, election).
			advise(faster+". Or restart one node after the other with a cluster_election_timeout of %v.", (2 * syncsPerElection * median).Round(10*time.Millisecond))
	case logged && c.AOFFsyncPolicy == "always" && median > alwaysSyncMax:
		f.add(Warning, "An fsync takes %v, and under aof_fsync_policy always each write waits for one.", median).
			advise(faster + ". With everysec no write waits, and a power loss costs two seconds of writes at most.")
	case logged && c.AOFFsyncPolicy == "everysec" && median > everysecSyncMax:
		f.add(Warning, "An fsync of one block takes %v. Writes wait when the disk is two seconds behind.", median).advise(faster + ".")
	default:
		f.add(OK, "An fsync takes %v; the longest of %d took %v.", median, len(took), longest)
	}
}

// dataDirOf is the server's data directory as a word of a command, or DIR if the server does not tell it.
func dataDirOf(s *server) string {
	if s.settings == nil {
		return "DIR"
	}
	return shell.Quote(s.settings.DataDir)
}

// checkPersistence looks at what a server says about its own files.
func checkPersistence(_ context.Context, _ *exam, s *server, f *findings) {
	const repair = "Free space on the disk of data_dir, or repair the disk; the server log has the error. "
	if s.info["aof_last_write_status"] == "err" {
		f.add(Problem, "The AOF cannot be written, so writes are refused.").advise(repair + "Writes are then accepted again.")
	}
	if s.info.is("disk_full") {
		f.add(Problem, "The disk is nearly full, so writes that need more space are refused.").advise("Delete keys, or add space to the disk of data_dir. Writes are then accepted again.")
	}
	if s.info["rdb_last_bgsave_status"] == "err" {
		f.add(Problem, "The last snapshot has failed.").advise(repair + "Then retry with BGSAVE.")
	}
	if s.info.is("storage_failing") {
		f.add(Problem, "The storage backend is full or cannot be written, so writes are refused.").advise(repair + "If storage_max_disk is reached, raise it or delete keys.")
	}
	if n := s.info.number("storage_read_failures_total"); n > 0 {
		f.add(Problem, "%s of the storage backend failed.", count(n, "read")).advise("Check the disk. With the server stopped, \"hyperkv check %s\" lists the corrupt keys.", dataDirOf(s))
	}
	if n := s.info.number("aof_delayed_fsync"); n > 0 {
		f.add(Warning, "Writes have waited %s because the disk was two seconds behind.", count(n, "time")).advise("Put data_dir on a faster or dedicated disk.")
	}
	if s.info.is("aof_enabled") {
		f.otherwise("The AOF is being written, and no snapshot has failed.")
	}
	f.otherwise("The AOF is disabled, and no snapshot has failed.")
}
