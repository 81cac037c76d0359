package replicated

import (
	"context"
	"strings"
	"testing"

	"hyperkv/shard"
)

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
