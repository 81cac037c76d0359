package clustertest_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/archiving"
	"hyperkv/internal/tools/clustertools"
	"hyperkv/internal/tools/datatools"
)

func TestToolsNoticeAFollowerThatIsNotConnected(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := clustertest.Start(t, nodes, streamSettings)
	client{TB: t, Conn: cluster.Dial(a)}.Expect("SET k v", "OK")
	f := startFollower(t, cluster, nodes, c, nil)
	refused := startFollower(t, cluster, nodes+1, c, map[string]string{"masteruser": "nobody", "masterauth": "typo"})
	f.catchUp(a)
	wantError := func(err error, text string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %q", err, text)
		}
	}
	await := func(place int) error {
		_, err := cluster.Operate(a, func(ctx context.Context, t *clustertools.Tool) error {
			return t.AwaitFollowers(ctx, cluster.Address(place))
		})
		return err
	}
	must(t, await(nodes))
	wantError(await(nodes+1), cluster.Address(nodes+1)+" does not follow")
	wantError(refused.archive(io.Discard).Backup(t.Context(), archiving.Options{Source: datatools.Source{Dir: refused.dir}}), "has not synchronized")

	// The directory of a stopped follower is copied only if it has more than the last mark.
	for _, hasOwnWrites := range []bool{false, true} {
		if hasOwnWrites {
			f.start()
			f.Expect("REPLICAOF NO ONE;SET own write", "OK; OK")
		} else {
			f.backUp()
		}
		f.stop()
		f.backUp()
		var out strings.Builder
		must(t, f.archive(&out).Restore(t.Context(), archiving.Choice{}, filepath.Join(t.TempDir(), "restored"), false))
		want := map[bool]string{false: "backup 1, as of", true: "--backup 1 restores the cluster with them"}[hasOwnWrites]
		if !strings.Contains(out.String(), want) {
			t.Errorf("the restore does not say %q:\n%s", want, &out)
		}
	}
}

func TestScheduleBeginsANewChainAfterAFullSynchronization(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster, other := clustertest.Start(t, nodes, streamSettings), clustertest.Start(t, nodes, streamSettings)
	f := startFollower(t, cluster, nodes, c, nil)
	f.awaitLink()
	out, err := os.Create(f.dir + ".backups")
	must(t, err)
	ended := make(chan error)
	go func() {
		ended <- f.archive(out).Repeat(t.Context(), archiving.Options{Source: datatools.Source{Dir: f.dir}, HoldBytes: 1 << 30}, archiving.Every(time.Hour), out)
	}()
	t.Cleanup(func() { must(t, errors.Join(<-ended, out.Close())) })
	await := func(line string) (all string) {
		t.Helper()
		testkit.Eventually(t, line, func() bool {
			text, _ := os.ReadFile(out.Name())
			all = string(text)
			return strings.Contains(all, line)
		})
		return all
	}
	await("backup 1: increment")
	f.catchUp(a)
	client{TB: t, Conn: cluster.Dial(a)}.Expect("SET k v;FLUSHALL", "OK; OK")
	if all := await("backup 2: increment"); strings.Contains(all, "another dataset") {
		t.Errorf("a flush has made another dataset:\n%s", all)
	}
	f.Expect("REPLICAOF "+strings.Replace(other.Address(a), ":", " ", 1), "OK")
	await("holds another dataset")
}

func TestNodeThatIsNotReadyEndsTheHandshakeOfAFollower(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := clustertest.New(t, nodes, streamSettings)
	cluster.Restart(a)
	conn := cluster.Dial(a)
	if reply := testkit.Ask(t, conn, "REPLCONF", "listening-port", "7000"); !strings.Contains(reply, "CLUSTERDOWN") {
		t.Fatal(reply)
	}
	if reply, err := conn.Do("PING"); err == nil {
		t.Errorf("the handshake can go on without the port: %v", reply)
	}
}
