package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"hyperkv/persist/disk"
)

// The dataset is in the folder Backend from when on the file BackendName is there, and for as long. Otherwise it is in the
// snapshots. The file may also have been lost, so its absence never allows removing anything: see Rebuildable.
const (
	Backend     = "backend"
	BackendName = "backend.json"
)

type backendFile struct {
	Name string `json:"storage_backend"`
}

// BackendOf is the storage_backend that has the dataset of a data directory, "" if none has.
func BackendOf(dir string) (string, error) {
	path := filepath.Join(dir, BackendName)
	text, err := disk.ReadStart(disk.Reading{}, path, 4<<10)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	var f backendFile
	if err := json.Unmarshal(text, &f); err != nil || f.Name == "" {
		return "", fmt.Errorf(`%s is damaged: it should be like {"storage_backend":"lmdb"}`, path)
	}
	return f.Name, nil
}

// SetBackend makes durable that a backend has it.
func SetBackend(dir, name string) error {
	text, _ := json.Marshal(backendFile{name}) // a text cannot fail
	if err := (disk.OS{}).SyncDir(filepath.Join(dir, Backend)); err != nil {
		return err
	}
	return disk.Replace(disk.OS{}, filepath.Join(dir, BackendName), append(text, '\n'))
}

// ForgetBackend makes durable that none has.
func ForgetBackend(dir string) error { return removeDurably(dir, BackendName) }

func removeDurably(dir, name string) error {
	err := os.Remove(filepath.Join(dir, name))
	if err == nil {
		return disk.OS{}.SyncDir(dir)
	} else if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
