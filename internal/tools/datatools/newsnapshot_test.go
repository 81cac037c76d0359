package datatools

import (
	"bufio"
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/tools/remote"
	"hyperkv/persist/disk"
	snapshots "hyperkv/persist/snapshot"
)

// A snapshot that is replaced while it is copied is given up for the next one.
func TestBackupOfReplacedSnapshot(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "snapshots")
	store, err := snapshots.Open(snapshots.Options{Disk: disk.OS{}, Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	const shards = 20
	replace := func() {
		w, err := store.Begin(shards)
		if err == nil {
			_, err = w.Commit("a test", 0, &snapshots.Position{Identity: "x", Generation: 1})
		}
		if err == nil {
			_, err = store.Keep(1)
		}
		if err != nil {
			t.Error(err)
		}
	}
	replace()
	// Every attempt that fails has met one replacement, so no copy has to give up.
	replacements, done := make(chan bool, newestAttempts/2), make(chan bool)
	go func() {
		defer close(done)
		for range replacements {
			replace()
		}
	}()
	to := filepath.Join(t.TempDir(), "copy")
	for i := range 100 {
		for range cap(replacements) - len(replacements) {
			replacements <- true
		}
		c := copier{ctx: t.Context(), link: i%2 == 0}
		if err := c.newestSnapshot(dir, to, 0); err != nil {
			t.Fatal(err)
		}
		all, damaged, err := snapshots.List(disk.OS{}, to)
		if err != nil || len(damaged) > 0 || len(all) != 1 || all[0].Journal != nil || all[0].Shards != shards {
			t.Fatalf("%v %v %v", all, damaged, err)
		}
		for shard := range shards {
			if err := snapshots.Read(disk.OS{}, to, &all[0], shard, func([]byte, int, int64) error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
		if names, err := os.ReadDir(to); err != nil || len(names) != shards+1 {
			t.Fatalf("there is %q, %v", names, err)
		}
	}
	close(replacements)
	<-done
	if store, err = snapshots.Open(snapshots.Options{Disk: disk.OS{}, Dir: dir}); err != nil {
		t.Fatal(err)
	}
	c := copier{ctx: t.Context()}
	if err := c.newestSnapshot(dir, to, 1<<40); err == nil || !strings.Contains(err.Error(), "and not to "+dir) {
		t.Errorf("an old snapshot was taken: %v", err)
	}
}

// A server that is loading is waited for, and so is a snapshot that is being taken, before
// another one is asked for; and nobody waits longer than is wanted.
func TestBackupWaitsForSnapshot(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	asked := make(chan int, 10)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		saves := 0
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			if lines.Text() != "SAVE" {
				continue
			}
			switch saves++; saves {
			case 1:
				_, _ = conn.Write([]byte("-LOADING Redis is loading the dataset in memory\r\n"))
			case 2:
				_, _ = conn.Write([]byte("-ERR Background save already in progress\r\n"))
			case 3:
				_, _ = conn.Write([]byte("+OK\r\n"))
			case 4:
				_, _ = conn.Write([]byte("-ERR\r\n"))
			}
			asked <- saves
		}
	}()
	ctx, cancel := context.WithCancel(t.Context())
	r, err := remote.Dial(ctx, remote.Server{Network: "tcp", Address: l.Addr().String()}, remote.Login{}, 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	f := func(want string) {
		t.Helper()
		if err := save(ctx, r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if err := save(ctx, r); err != nil {
		t.Error(err)
	}
	f(`SAVE was answered with "-ERR": the server's log says more`)
	go func() {
		for n := range asked {
			if n == 5 {
				cancel()
			}
		}
	}()
	f("context canceled")
}
