package origin

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/url"
	"path/filepath"
	"reflect"

	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/snapshot"
)

// A stamp is what the parts of one data directory have in common.
type stamp struct {
	Directory string `json:"directory"`
	Epoch     int    `json:"epoch"`
}

// A file is the content of datadir.OriginName.
type file struct {
	// Stamp is empty in the folders of a cluster's node, whose Raft log has an identity of its own.
	Stamp stamp `json:"stamp,omitzero"`
	// Next is the stamp that the parts are changing to: see restamp.
	Next stamp `json:"next,omitzero"`
	// Path is percent-encoded, because JSON cannot hold every name of a folder.
	Path     string `json:"path"`
	Checksum string `json:"checksum"` // CRC-32 of all this, with an empty checksum
	// Newest is only in the folder of the snapshots: see contents.go. It has a checksum of its own, and is no part of
	// Checksum, which older versions verify too.
	Newest *snapshot.Manifest `json:"newest,omitempty"`
}

const fileBytesMax = 128 << 10

func (f file) sum() string {
	f.Checksum, f.Newest = "", nil
	text, _ := json.Marshal(f) // numbers and texts cannot fail
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(text))
}

// readFile returns the file of a folder. A damaged file counts as none, so that it cannot refuse intact data.
func readFile(folder string) (f file, found bool) {
	text, err := disk.ReadStart(disk.Reading{}, filepath.Join(folder, datadir.OriginName), fileBytesMax)
	if err != nil || json.Unmarshal(text, &f) != nil || f.Checksum != f.sum() {
		return file{}, false
	}
	return f, true
}

// write makes f the file of a folder, unless the folder has it already.
func (f file) write(folder string) error {
	f.Checksum = f.sum()
	if old, _ := readFile(folder); reflect.DeepEqual(old, f) {
		return nil
	}
	text, _ := json.Marshal(f) // numbers and texts cannot fail
	return disk.Replace(disk.OS{}, filepath.Join(folder, datadir.OriginName), append(text, '\n'))
}

// pathOf returns the file.Path of a data directory.
func pathOf(dir string) (string, error) {
	path, err := filepath.Abs(dir)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	return (&url.URL{Path: path}).EscapedPath(), err
}

// dir returns the data directory that Path names.
func (f file) dir() string {
	dir, _ := url.PathUnescape(f.Path) // the checksum has shown that pathOf made it
	return dir
}
