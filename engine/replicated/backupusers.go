package replicated

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/rdb"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	snapshots "hyperkv/persist/snapshot"
)

// A backup's snapshot begins with a block of auxiliary fields, one for each user of the topology. The name is auxSharedPrefix and the
// entry's key, and the value is empty for a deleted user. Only a bootstrap reads these fields; older versions skip them.
//
// The users come from a node's files and not through SYNC, so the right to SYNC shows no password hashes.
const auxSharedPrefix = "hyperkv-"

// UsersBlock returns the first block of a backup that is taken through the node of a data directory. It is empty without users.
func UsersBlock(dataDir string) (block []byte, err error) {
	shared, err := sharedOfNode(dataDir)
	return shared.usersBlock(), err
}

func sharedOfNode(dataDir string) (entries, error) {
	f := &files{dir: filepath.Join(dataDir, datadir.Cluster)}
	if err := f.readIdentity(); err != nil {
		return nil, fmt.Errorf("read the cluster's users: %w", err)
	}
	t, err := f.readTopologyOfLogs()
	if errors.Is(err, fs.ErrNotExist) { // the node belongs to no cluster, and says so itself
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read the cluster's users: %w", err)
	}
	return t.Shared, nil
}

func (all entries) usersBlock() (block []byte) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if strings.HasPrefix(key, kindUser) {
			block = append(block, rdb.AuxField(auxSharedPrefix+key, string(all[key]))...)
		}
	}
	return block
}

// UsersPath is where a data directory has the UsersBlock that belongs to one of its snapshots. The backups of a cluster's follower are
// restored with such a file, since their users may be newer than their snapshot.
func UsersPath(dataDir string, snapshot uint64) string {
	return filepath.Join(dataDir, datadir.Snapshots, fmt.Sprintf("users-%06d.rdb", snapshot))
}

// HoldsUsers reports whether a cluster that is bootstrapped from a data directory gets users from the directory.
func HoldsUsers(dataDir string) bool {
	users, _ := usersOfBackup(dataDir) // the bootstrap reports the error
	return len(users) > 0
}

// usersOfBackup returns the users in the newest snapshot of a data directory, if that is a cluster's backup.
func usersOfBackup(dataDir string) (entries, error) {
	folder, users := filepath.Join(dataDir, datadir.Snapshots), entries{}
	all, _, err := snapshots.List(disk.OS{}, folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	} else if len(all) == 0 {
		return nil, nil
	}
	read := func(block []byte, keys int, _ int64) error {
		body := rdb.Body{Reader: rdb.NewBytesReader(block), Aux: func(name, value string) error {
			if strings.HasPrefix(name, auxSharedPrefix+kindUser) {
				users[strings.TrimPrefix(name, auxSharedPrefix)] = append([]byte(nil), value...)
			}
			return nil
		}}
		if _, err := body.Next(); err != nil && keys == 0 {
			return err
		}
		return io.EOF
	}
	switch block, failed := os.ReadFile(UsersPath(dataDir, all[0].Number)); {
	case failed == nil:
		err = read(block, 0, 0)
	case !errors.Is(failed, fs.ErrNotExist):
		return nil, failed
	case all[0].Shards != 1 || all[0].Journal != nil:
		return nil, nil
	default:
		err = snapshots.Read(disk.OS{}, folder, &all[0], 0, read)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return users, err
}

// inheritedUsers returns the users that a new cluster takes from its heir's data directory.
// It tries them on a scratch engine. If the node's own configuration protects the default user, that configuration holds.
func (d *Dataset) inheritedUsers(scratch *engine.Engine) (users entries, err error) {
	if users, err = usersOfBackup(d.o.Config.DataDir); err != nil {
		return nil, fmt.Errorf("read the backup's users: %w", err)
	}
	if !d.engine.Accounts.Free() {
		delete(users, keyDefaultUser)
	}
	for key, err := range users.write(scratch) {
		return nil, fmt.Errorf("the backup's %s: %w", key, err)
	}
	return users, nil
}

// RequireOwnLogin is for a single server on a data directory. It cannot install the users of a cluster's backup, so it must not start
// unless its own configuration decides who gets in.
func RequireOwnLogin(c *config.Config, log *slog.Logger) error {
	users, _ := usersOfBackup(c.DataDir) // the recovery reports a damaged snapshot
	names := users.userNames()
	if len(names) > 0 && definesDefaultUser(c) {
		log.Warn("a single server has only the users of its configuration, and not those of the cluster in data_dir", "users", names)
		return nil
	}
	return refuseOpenServer(c.DataDir, names)
}

// RequireOwnLoginOnNode is RequireOwnLogin for a node's directory that a single server is about to take over.
func RequireOwnLoginOnNode(c *config.Config) error {
	shared, err := sharedOfNode(c.DataDir)
	if err != nil || definesDefaultUser(c) {
		return err
	}
	return refuseOpenServer(c.DataDir, shared.userNames())
}

func refuseOpenServer(dataDir string, users []string) error {
	if len(users) == 0 {
		return nil
	}
	return fmt.Errorf("data_dir %s has the data of a cluster with the users %.200s, and a single server would let anybody in\n"+
		"to keep these users, start a cluster on it: --enable-clustering. For a single server, set auth_password, or define the user \"default\" in users or aclfile",
		dataDir, strings.Join(users, ", "))
}

// userNames leaves out deleted users.
func (all entries) userNames() (names []string) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if name, isUser := strings.CutPrefix(key, kindUser); isUser && len(all[key]) > 0 {
			names = append(names, name)
		}
	}
	return names
}

// definesDefaultUser reports whether a configuration gives the default user a password, or any rules.
func definesDefaultUser(c *config.Config) bool {
	lines := c.Text("users")
	if path := c.Text("aclfile"); path != "" {
		text, _ := os.ReadFile(path) // the engine reports the error
		lines = string(text)
	} else if c.AuthPassword != "" {
		return true
	}
	return defaultUserLine.MatchString(lines)
}

var defaultUserLine = regexp.MustCompile(`(?m)^[\s\x{feff}]*(user\s+)?["']?default["']?(\s|$)`)
