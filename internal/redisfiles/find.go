// Package redisfiles decides whether a start loads the files that Redis or Valkey has left in the data directory, and which.
package redisfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"hyperkv/internal/aof"
	"hyperkv/internal/config"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	"hyperkv/persist/snapshot"
)

// Setting turns the loading off.
const Setting = "load_redis_files"

// A Source is the dataset of a Redis.
type Source struct {
	// Path is the RDB file, the manifest of the AOF, or an AOF from before Redis 7.
	Path  string
	Bytes int64
	AOF   *aof.Log // nil for an RDB file

	// rival is the other of the two if the directory has both an AOF and an RDB file: see Choose.
	rival *Source
	// asked reports whether aof_enabled is set, and so decides between the two.
	asked bool
}

// Explain adds to an error about Redis' files what the operator can do.
func Explain(err error) error {
	return fmt.Errorf("the Redis data in data_dir cannot be loaded: %w\nRedis' files are unchanged. To start without them, set %s to no", err, Setting)
}

// Find returns what a start is to load; nil if the data directory has a single server's data, or none of Redis.
func Find(c *config.Config) (*Source, error) {
	if c.Text(Setting) != "yes" || HasOwnData(c.DataDir) {
		return nil, nil
	}
	dump, err := findFile(filepath.Join(c.DataDir, c.Text("dbfilename")))
	if err != nil || dump == nil && !c.AOFEnabled {
		return nil, err
	}
	log, err := findAOF(c)
	switch {
	case err != nil && c.AOFEnabled:
		return nil, err
	case log == nil:
		return dump, nil
	}
	chosen, rival := &Source{Path: log.Name, Bytes: log.Size(), AOF: log}, dump
	if !c.AOFEnabled {
		chosen, rival = rival, chosen
	}
	chosen.rival, chosen.asked = rival, c.Origin("aof_enabled").Layer != config.LayerDefault
	if rival != nil && !chosen.asked {
		chosen.Bytes = max(chosen.Bytes, rival.Bytes) // either may be loaded
	}
	return chosen, nil
}

// HasOwnData reports whether HyperKV has ever completed a start with persistence, or a snapshot, in a directory. A load that
// was interrupted leaves neither a manifest, nor a journal, nor the name of a backend.
func HasOwnData(dir string) bool {
	has := func(folder string, counts func(name string) bool) bool {
		names, err := disk.OS{}.List(filepath.Join(dir, folder))
		return slices.ContainsFunc(names, counts) || err != nil && !isAbsent(err) // the start reports the error
	}
	return has(".", func(name string) bool { return name == datadir.BackendName || name == datadir.BeforeCluster }) ||
		has(datadir.Journal, journal.HoldsData) ||
		has(datadir.Snapshots, func(name string) bool { return snapshot.NumberOf(name) != 0 && filepath.Ext(name) == ".json" })
}

func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// findFile returns nil if there is no regular file at a path.
func findFile(path string) (*Source, error) {
	info, err := os.Stat(path)
	if isAbsent(err) || err == nil && !info.Mode().IsRegular() {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return &Source{Path: path, Bytes: info.Size()}, nil
}

// findAOF returns nil if there is no AOF.
func findAOF(c *config.Config) (*aof.Log, error) {
	name, folder := c.Text("appendfilename"), filepath.Join(c.DataDir, c.Text("appenddirname"))
	entries, err := disk.OS{}.List(folder)
	if err != nil && !isAbsent(err) {
		return nil, err
	}
	single, err := findFile(filepath.Join(c.DataDir, name))
	if err != nil {
		return nil, err
	}
	manifest := filepath.Join(folder, name+".manifest")
	if slices.Contains(entries, filepath.Base(manifest)) {
		// Redis 7 takes over an older AOF by writing the manifest first, and then moving the file.
		listed, _ := aof.Names(manifest) // Open reports the error
		if single == nil || !slices.Equal(listed, []string{name}) || slices.Contains(entries, name) {
			return aof.Open(manifest)
		}
	}
	if single != nil {
		return aof.Open(single.Path)
	}
	for _, entry := range entries {
		if !strings.HasPrefix(entry, "temp-") && slices.Contains([]string{".aof", ".rdb", ".manifest"}, filepath.Ext(entry)) {
			return nil, fmt.Errorf("%s is missing, and its folder has %s: put the manifest back, or set appendfilename as it was for Redis", manifest, entry)
		}
	}
	return nil, nil
}
