package replicated

import (
	"bytes"
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"hyperkv/internal/longcopy"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

func TestBackupGetsALargeValueInParts(t *testing.T) {
	d, _ := loneNode(t, t.TempDir())
	value := make([]byte, 8*longcopy.ChunkBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	c, _ := d.engine.NewClient()
	defer c.Close()
	testkit.Eventually(t, "a write", func() bool { reply, _ := c.Do("SET", "k", string(value)); return reply.Text() == "OK" })
	var body []byte
	succeed(t, d.Backup(t.Context(), BackupOptions{Begin: func(bool) {}, Write: func(piece []byte) error {
		if body = append(body, piece...); len(piece) > longcopy.ChunkBytes {
			t.Errorf("a piece has %d bytes", len(piece))
		}
		return nil
	}}))
	if !bytes.Contains(body, value) {
		t.Error("the backup lacks the value")
	}
}

func TestBlockOfAnotherLeaderWaitsForTheLastPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var body string
		attempt, fail := context.WithCancelCause(t.Context())
		b := &backup{attempt: attempt}
		b.Write = func(piece []byte) error { body += string(piece) + " "; return nil }
		write := func(from, part string, more bool) {
			go func() { _ = b.writePart(from, []byte(part), more) }()
			synctest.Wait()
		}
		write("a", "a1", true)
		write("b", "b1", true)
		write("a", "a2", true)
		write("a", "", false)
		write("c", "c", false) // which waits until the attempt fails
		fail(nil)
		if synctest.Wait(); body != "a1 a2 b1 " {
			t.Errorf("the parts are %s", body)
		}
	})
}

// A leader does not wait long for one that is late. Once anything else has run, its cut is of no use.
func TestPartOfBackupFailsOnceItsShardsAreFree(t *testing.T) {
	d, _ := loneNode(t, t.TempDir())
	o := BackupOptions{Begin: func(bool) {}, Write: func([]byte) error { return nil }}
	succeed(t, d.Backup(t.Context(), o))
	attempt, end := context.WithCancelCause(t.Context())
	b := &backup{Dataset: d, BackupOptions: o, attempt: attempt, arrived: make(chan struct{})}
	for stage := range b.open {
		b.open[stage] = make(chan struct{})
	}
	d.backups.Store(b.number, b)
	go func() {
		_, err := d.answerBackup(t.Context(), backupPart{For: d.node.ID(), Epoch: d.node.Topology().Epoch, Groups: []int{0}})
		end(err)
	}()
	b.await(1)
	b.pass(stageReady, 1)
	d.states[0].exclusive(func(*shard.Call) {})
	if b.pass(stageHeld, 1) || !strings.Contains(context.Cause(attempt).Error(), "held their shards at once") {
		t.Fatalf("the part ends with %v", context.Cause(attempt))
	}
	succeed(t, d.Backup(t.Context(), o))
}
