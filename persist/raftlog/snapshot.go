package raftlog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"

	"hyperkv/persist/disk"
)

// A group has one snapshot, in a file of its own:
//
//	body │ label │ trailer │ CRC-32C of label and trailer 4
//
// The label says what the body is a snapshot of. It comes last because it may be known last.
type trailer struct {
	BodySum    uint32
	LabelBytes uint32
	Identity   uint64
	Group      uint16
	Version    uint16
}

const (
	snapshotVersion = 1
	trailerBytes    = 20
	labelBytesMax   = 64 << 10
	unfinished      = ".tmp"
	// snapshotSyncBytes is after how many bytes a snapshot is synced: the syncs of the log wait behind it.
	snapshotSyncBytes = 4 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (l *Log) snapshotPath() string { return l.store.path(fmt.Sprintf("group-%05d.snapshot", l.group)) }

// SaveSnapshot replaces the group's snapshot by what write writes, durably or not at all. A group saves one
// at a time.
func (l *Log) SaveSnapshot(write func(body io.Writer) (label []byte, err error)) error {
	d, path, replaces := l.store.o.Disk, l.snapshotPath(), l.hasSnapshot()
	l.removeUnfinished()
	defer l.unfinishedBytes.Store(0)
	f, err := d.Create(path + unfinished)
	if err == nil {
		err = errors.Join(l.writeSnapshot(f, write), f.Close())
	}
	if err == nil {
		err = d.Rename(path+unfinished, path)
	}
	if err == nil {
		if err = d.SyncDir(l.store.o.Dir); err != nil {
			err = l.store.end(err) // nobody knows which snapshot counts
		}
	}
	if err != nil {
		l.removeUnfinished()
		return fmt.Errorf("save %s: %w", path, err)
	}
	if l.snapshotBytes.Store(l.unfinishedBytes.Load()); replaces {
		l.store.o.Log.Info("replaced a Raft snapshot by a newer one", "group", l.group, "file", path)
	}
	return nil
}

// removeUnfinished removes the file of a snapshot that was not completed, if there is one.
func (l *Log) removeUnfinished() {
	if path := l.snapshotPath() + unfinished; l.store.o.Disk.Remove(path) == nil {
		l.store.o.Log.Info("removed a Raft snapshot that was not completed", "group", l.group, "file", path)
	}
}

func (l *Log) hasSnapshot() bool {
	f, err := l.store.o.Disk.Open(l.snapshotPath())
	if err == nil {
		_ = f.Close() // nothing was written
	}
	return err == nil
}

func (l *Log) writeSnapshot(f disk.File, write func(io.Writer) ([]byte, error)) error {
	w, sum := bufio.NewWriterSize(&syncingWriter{log: l, file: f, logRoom: l.store.logRoom()}, 64<<10), crc32.New(castagnoli)
	label, err := write(io.MultiWriter(w, sum))
	if err != nil {
		return err
	}
	if len(label) > labelBytesMax {
		return fmt.Errorf("a label of %d bytes", len(label))
	}
	end, _ := binary.Append(label, binary.LittleEndian, trailer{sum.Sum32(), uint32(len(label)), l.store.o.Identity, l.group, snapshotVersion})
	_, _ = w.Write(binary.LittleEndian.AppendUint32(end, crc32.Checksum(end, castagnoli))) // Flush tells
	if err := w.Flush(); err != nil {
		return err
	}
	return f.Sync()
}

type syncingWriter struct {
	log            *Log
	file           disk.File
	offset, synced int64
	logRoom        int64
}

func (w *syncingWriter) Write(p []byte) (int, error) {
	if end := w.offset + int64(len(p)); end/roomCheckBytes > w.offset/roomCheckBytes && w.log.store.o.FreeBytes()-int64(len(p)) < w.logRoom {
		return 0, errNoRoom
	}
	n, err := w.file.WriteAt(p, w.offset)
	w.log.unfinishedBytes.Add(int64(n))
	if w.offset += int64(n); err == nil && w.offset-w.synced >= snapshotSyncBytes {
		w.synced, err = w.offset, w.file.Sync()
	}
	return n, err
}

// OpenSnapshot opens the group's snapshot; body is nil if there is none. It stays readable when it is
// replaced. A damaged body ends with an error in place of io.EOF.
func (l *Log) OpenSnapshot() (label []byte, body io.ReadCloser, err error) {
	f, err := l.store.o.Disk.Open(l.snapshotPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	} else if err != nil {
		return nil, nil, err
	}
	if label, body, err = l.readSnapshot(f); err != nil {
		_ = f.Close()
		return nil, nil, fmt.Errorf("read %s: %w", l.snapshotPath(), err)
	}
	return label, body, nil
}

var errDamaged = errors.New("the snapshot is damaged")

func (l *Log) readSnapshot(f disk.File) (label []byte, body io.ReadCloser, err error) {
	size, err := f.Size()
	if err != nil {
		return nil, nil, err
	}
	l.snapshotBytes.CompareAndSwap(0, size)
	end := make([]byte, min(size, labelBytesMax+trailerBytes+crc32.Size))
	if _, err := f.ReadAt(end, size-int64(len(end))); err != nil && err != io.EOF {
		return nil, nil, err
	}
	sumAt := len(end) - crc32.Size
	trailerAt := sumAt - trailerBytes
	if trailerAt < 0 {
		return nil, nil, errDamaged
	}
	var t trailer
	_, _ = binary.Decode(end[trailerAt:], binary.LittleEndian, &t)
	labelAt := int64(trailerAt) - int64(t.LabelBytes)
	switch {
	case labelAt < 0 || crc32.Checksum(end[labelAt:sumAt], castagnoli) != binary.LittleEndian.Uint32(end[sumAt:]):
		return nil, nil, errDamaged
	case t.Version != snapshotVersion:
		return nil, nil, fmt.Errorf("it has version %d of the format: start the HyperKV that wrote it", t.Version)
	case t.Identity != l.store.o.Identity || t.Group != l.group:
		return nil, nil, fmt.Errorf("it belongs to group %d of the data directory %016x", t.Group, t.Identity)
	}
	rest := io.NewSectionReader(f, 0, size-int64(len(end))+labelAt)
	return end[labelAt:trailerAt], &checkedBody{Closer: f, path: l.snapshotPath(), rest: rest, want: t.BodySum}, nil
}

type checkedBody struct {
	io.Closer
	path      string
	rest      io.Reader
	sum, want uint32
}

func (b *checkedBody) Read(p []byte) (int, error) {
	n, err := b.rest.Read(p)
	if b.sum = crc32.Update(b.sum, castagnoli, p[:n]); err == io.EOF && b.sum != b.want {
		err = fmt.Errorf("read %s: %w", b.path, errDamaged)
	}
	return n, err
}
