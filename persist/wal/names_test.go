package wal

import (
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/frail"
)

// A segment is reserved under another name than it has when it is written, and an error is about
// the one that is there.
func TestErrorNamesTheSegment(t *testing.T) {
	d := frail.New()
	l, _, _ := open(t, options(d))
	add(l)
	d.Fault = func(op, name string) error {
		if op == "write" {
			return &fs.PathError{Op: op, Path: name, Err: syscall.ENOSPC} // as it was opened, as os does
		}
		return nil
	}
	want := "write to the log: write log/wal-0003-00000000000000000001.log: no space left on device"
	if err := l.Write(); err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
	if names, err := d.List("log"); err != nil || !strings.Contains(want, "log/"+names[0]) {
		t.Errorf("there is %q, %v", names, err)
	}
}
