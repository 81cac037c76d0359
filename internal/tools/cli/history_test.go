package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestHistoryHasNoPasswords(t *testing.T) {
	table, path := commandTable(t), filepath.Join(t.TempDir(), "history")
	h := loadHistory(table, path)
	for _, line := range []string{
		"AUTH hush", "auth ops hush", "  2 Auth hush", `"auth" hush`, `auth "hush`, "HELLO 3 AUTH ops hush", "hello auth hush",
		"ACL SETUSER ops on >hush", "CONFIG SET requirepass hush", "config set maxmemory 1 masterauth hush", "config set requirpass hush",
		"CONFIG SET site_password hush", "MIGRATE h 1 k 0 5 AUTH hush", "MIGRATE h 1 k 0 5 AUTH2 ops hush", "migrate auth hush",
	} {
		if h.add(line); h.Len() > 0 {
			t.Fatalf("%s is remembered", line)
		}
	}
	saved := []string{"GET auth", "HELLO 3", "CONFIG SET maxmemory 1", "MIGRATE h 1 k 0 5"}
	typos := []string{"AUHT hush", "hush", `SET k "v`, "ACL SETUSR ops >hush"}
	for _, line := range slices.Concat(saved, typos) {
		h.add(line)
		h.add(line)
	}
	if !slices.Equal(h.lines, slices.Concat(saved, typos)) {
		t.Errorf("in memory: %q", h.lines)
	}
	if lines := loadHistory(table, path).lines; !slices.Equal(lines, saved) {
		t.Errorf("in the file: %q", lines)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is not private: %v, %v", info, err)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	table, path := commandTable(t), filepath.Join(t.TempDir(), "history")
	var text strings.Builder
	for i := 0; text.Len() <= historyFileBytesMax; i++ {
		fmt.Fprintf(&text, "GET %d\n", i)
	}
	if err := os.WriteFile(path, []byte(text.String()+"GET last\nGET \x1b[2J\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	h := loadHistory(table, path)
	if h.Len() != historyLinesMax || h.lines[h.Len()-1] != "GET last" {
		t.Errorf("%d lines, the last is %q", h.Len(), h.lines[h.Len()-1])
	}
	if left, _ := os.ReadFile(path); string(left) != strings.Join(h.lines, "\n")+"\n" {
		t.Errorf("the file still has %d bytes", len(left))
	}
	for _, unusable := range []string{"", t.TempDir(), filepath.Join(path, "below a file")} {
		h := loadHistory(table, unusable)
		if h.add("PING"); h.Len() != 1 {
			t.Errorf("%q: %q", unusable, h.lines)
		}
	}
}
