package importexport

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"hyperkv/internal/aof"
	"hyperkv/internal/config"
	"hyperkv/internal/tools/migrate"
)

// sourceOfConf is the data that a Redis with this configuration would load when it starts.
func sourceOfConf(c *config.RedisConf, r reporter) (migrate.Source, error) {
	tailBytesMax, err := ParseCorruptTailSize(c.Value("aof-load-corrupt-tail-max-size", "0"))
	if err != nil {
		return nil, err
	}
	s, err := openDataOfConf(c, r)
	return ReadOptions{CorruptTailBytesMax: tailBytesMax}.applyTo(s), err
}

// ParseCorruptTailSize reads a value of the setting aof-load-corrupt-tail-max-size.
func ParseCorruptTailSize(text string) (bytes int64, err error) {
	c, err := config.FromMap(map[string]string{"aof_load_corrupt_tail_max_size": text})
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(c.Text("aof_load_corrupt_tail_max_size"), 10, 64)
}

// openDataOfConf finds the RDB file or the AOF that a configuration names.
func openDataOfConf(c *config.RedisConf, r reporter) (migrate.Source, error) {
	dir := c.Value("dir", ".")
	if c.Value("appendonly", "no") != "yes" {
		return openSource(filepath.Join(dir, c.Value("dbfilename", "dump.rdb")), r)
	}
	truncated := c.Value("aof-load-truncated", "yes") == "yes"
	name := c.Value("appendfilename", "appendonly.aof")
	folder, single := filepath.Join(dir, c.Value("appenddirname", "appendonlydir")), filepath.Join(dir, name)
	manifest := filepath.Join(folder, name+".manifest")
	_, noManifest := os.Stat(manifest)
	_, noSingle := os.Stat(single)
	switch {
	case noManifest == nil:
		s, err := openLog(manifest, truncated, r)
		if err != nil && noSingle == nil && onlyBase(manifest, name) {
			return openLog(single, truncated, r) // it was about to be moved there
		}
		return s, err
	case noSingle == nil: // from before Redis 7
		return openLog(single, truncated, r)
	}
	return nil, fmt.Errorf("appendonly is yes, and there is neither %s nor %s: a Redis would start empty; name the file that is to be taken",
		manifest, single)
}

// onlyBase says that a manifest names nothing but a file of that name, which is missing.
func onlyBase(manifest, name string) bool {
	names, err := aof.Names(manifest)
	if err != nil || len(names) != 1 || names[0] != name {
		return false
	}
	_, err = os.Stat(filepath.Join(filepath.Dir(manifest), name))
	return os.IsNotExist(err)
}
