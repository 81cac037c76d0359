package replicated

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"hyperkv/internal/topology"
	"hyperkv/persist/disk"
)

// A node's topology is its topologyFile, followed by the lines of its changesFile. Each line is a delta on the topology before it,
// and changes only settings, users or libraries. Any other change, the first change of a run, and a changesFile that has outgrown
// the topologyFile have the topologyFile replaced, and then the changesFile removed.

// A keptTopology is what this run has written of these files. Owned by whoever adopts topologies.
type keptTopology struct {
	last                     *topology.Topology // nil if the next one is to be written whole
	wholeBytes, changesBytes int
}

// writeTopology returns when the topology is durable.
func (f *files) writeTopology(t *topology.Topology) error {
	k, path := f.kept, f.path(changesFile)
	f.kept = keptTopology{}
	// If the changesFile takes nothing, as when another program has deleted it, the whole topology may still be written.
	if t.BuildsOn(k.last) && t.SameBesideShared(k.last) && k.changesBytes < k.wholeBytes {
		if line := append(t.EncodeOn(k.last), '\n'); appendAt(f.disk, path, line, k.changesBytes) == nil {
			f.kept = keptTopology{t, k.wholeBytes, k.changesBytes + len(line)}
			return nil
		}
	}
	text := t.Encode()
	if err := disk.Replace(f.disk, f.path(topologyFile), text); err != nil {
		return err
	}
	if _, err := os.Lstat(path); err == nil {
		if err := f.disk.Remove(path); err != nil {
			return err
		}
	}
	f.kept = keptTopology{last: t, wholeBytes: len(text)}
	return nil
}

func appendAt(d disk.Disk, path string, text []byte, offset int) error {
	if offset == 0 {
		return disk.Replace(d, path, text)
	}
	file, err := d.Open(path)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(text, int64(offset))
	return errors.Join(err, file.Sync(), file.Close())
}

// readTopology also works beside a running node. The error is fs.ErrNotExist if the node has no topology.
func (f *files) readTopology() (*topology.Topology, error) {
	changes, err := os.ReadFile(f.path(changesFile)) // first: the topologyFile is then their base, or has them all
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	text, err := os.ReadFile(f.path(topologyFile))
	if err != nil {
		return nil, err
	}
	t, err := topology.Decode(text)
	for first := true; err == nil && len(changes) > 0; first = false {
		text, changes, _ = bytes.Cut(changes, []byte("\n"))
		switch next, err := topology.DecodeOn(text, t); {
		case err == nil:
			t = next
		case first && errors.Is(err, topology.ErrNoBase), !first && len(changes) == 0: // a crash has left the file behind, or torn its end
			return t, nil
		default:
			return nil, fmt.Errorf("%s: %w", f.path(changesFile), err)
		}
	}
	return t, err
}
