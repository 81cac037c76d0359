package server

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/cluster/replication"
	"hyperkv/persist/disk"
)

// A backup does not take the place in the history along, and only what a stop has written is
// believed.
func TestSavedState(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, savedStateName)
	if s, err := takeSavedState(disk.OS{}, dir); s != nil || err != nil {
		t.Errorf("in an empty directory: %v %v", s, err)
	}
	now, _, err := fingerprint(dir)
	if err != nil {
		t.Fatal(err)
	}
	good := `{"version":1,"history":"` + strings.Repeat("ab", 20) + `","position":7,"database":-1,"files":"` + now + `"}`
	for text, want := range map[string]bool{
		good: true, "": false, good[:len(good)-1]: false, "null": false, "[]": false, "{}": false,
		strings.Replace(good, `:1,`, `:2,`, 1):                     false,
		strings.Replace(good, `"abab`, `"ab`, 1):                   false,
		strings.Replace(good, `"abab`, `"xyab`, 1):                 false,
		strings.Replace(good, `:7,`, `:-7,`, 1):                    false,
		strings.Replace(good, `:-1,`, `:-2,`, 1):                   false,
		strings.Replace(good, now, now[1:]+"0", 1) + " ":           false,
		good + strings.Repeat(" ", savedStateBytesMax) + "garbage": true, // what is behind is not read
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := takeSavedState(disk.OS{}, dir)
		if (s != nil) != want || (err == nil) != want {
			t.Errorf("%.200q: %+v %v", text, s, err)
		}
		if _, err := os.Stat(name); err == nil {
			t.Errorf("%.200q is still there", text)
		}
	}
}

func TestSavedStateOutlastsTheHoldOfABackup(t *testing.T) {
	for written, want := range map[string]bool{"journal/followers/hold": true, "journal/000001/segment": false, "snapshots/file": false} {
		dir := t.TempDir()
		path := filepath.Join(dir, written)
		saved := saveState(dir, replication.HistoryPosition{History: strings.Repeat("ab", 20)})
		if err := errors.Join(saved, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if s, err := takeSavedState(disk.OS{}, dir); (s != nil) != want {
			t.Errorf("after a write of %s: %+v %v", written, s, err)
		}
	}
}
