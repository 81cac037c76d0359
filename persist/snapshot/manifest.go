package snapshot

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"

	"hyperkv/persist/disk"
)

// Write gives the manifest its checksum and makes it that of the snapshot, in place of one
// that is there, whole or not at all; after an error it may be either.
func (m *Manifest) Write(d disk.Disk, dir string) error {
	m.Checksum = m.sum()
	text, err := json.MarshalIndent(m, "", "\t")
	if err != nil {
		return err
	}
	return disk.Replace(d, filepath.Join(dir, manifestName(m.Number)), append(text, '\n'))
}

// FileNames returns the names of the manifest and of the snapshot's other files.
func (m *Manifest) FileNames() []string {
	names := []string{manifestName(m.Number)}
	for _, f := range m.Files {
		names = append(names, f.Name)
	}
	return names
}

// Remove removes a snapshot of a folder in which nobody writes any.
func Remove(d disk.Disk, dir string, number uint64) error {
	s := &Store{o: Options{Disk: d, Dir: dir}}
	_, parts, err := s.names()
	if err != nil {
		return err
	}
	if err := s.drop(number, parts[number]); err != nil {
		return fmt.Errorf("remove snapshot %d: %w", number, err)
	}
	return nil
}

// Unfinished are the files that belong to no snapshot, because their writers came to no end.
func Unfinished(d disk.Disk, dir string) (files []string, err error) {
	s := &Store{o: Options{Disk: d, Dir: dir}}
	whole, parts, err := s.names()
	for number, names := range parts {
		if !slices.Contains(whole, number) {
			files = append(files, names...)
		}
	}
	slices.Sort(files)
	return files, err
}

// WithoutManifest returns the snapshots whose files are complete, which have no manifest, and which no newer snapshot has
// replaced. The manifest may have been lost, so Open keeps their files.
func WithoutManifest(d disk.Disk, dir string) []uint64 {
	s := &Store{o: Options{Disk: d, Dir: dir}}
	whole, parts, _ := s.names() // List reports the error
	return s.withoutManifest(whole, parts)
}

func (s *Store) withoutManifest(whole []uint64, parts map[uint64][]string) (numbers []uint64) {
	for number, names := range parts {
		if (len(whole) == 0 || number > whole[0]) && !slices.ContainsFunc(names, func(name string) bool { return s.readEnd(name) == nil }) {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// RebuildManifest completes a manifest that lacks only its Files, for a snapshot that is among WithoutManifest. It returns
// nil for any other snapshot, and if the files are not those of the manifest.
func RebuildManifest(d disk.Disk, dir string, m Manifest) *Manifest {
	if !slices.Contains(WithoutManifest(d, dir), m.Number) {
		return nil
	}
	s := &Store{o: Options{Disk: d, Dir: dir}}
	for shard := range m.Shards {
		f := s.readEnd(fileName(m.Number, shard))
		if f == nil {
			return nil
		}
		m.Files = append(m.Files, *f)
	}
	if m.wrong(m.Number) != "" {
		return nil
	}
	return &m
}

// readEnd describes a file by the block that its writer adds last. It returns nil if the file does not end with that block.
func (s *Store) readEnd(name string) *File {
	f, err := s.o.Disk.Open(s.path(name))
	if err != nil {
		return nil
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size < headerBytes+blockHeader+endBytes {
		return nil
	}
	r := &reader{file: f, size: size, at: size - blockHeader - endBytes}
	defer r.close()
	start := r.at
	head, err := r.next(blockHeader)
	if err != nil {
		return nil
	}
	counts, _, end, err := r.block([blockHeader]byte(head), start)
	if err != nil || !end {
		return nil
	}
	return &File{Name: name, Bytes: size, Blocks: binary.LittleEndian.Uint64(counts), Keys: binary.LittleEndian.Uint64(counts[8:])}
}
