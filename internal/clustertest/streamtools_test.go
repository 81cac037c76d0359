package clustertest_test

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/cmd/hyperkv/archiving"
	"hyperkv/cmd/hyperkv/clustertools"
	"hyperkv/cmd/hyperkv/datatools"
	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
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

	f.backUp()
	f.stop()
	f.backUp()
	var out strings.Builder
	must(t, f.archive(&out).Restore(t.Context(), archiving.Choice{}, filepath.Join(t.TempDir(), "restored"), false))
	if !strings.Contains(out.String(), "--backup 1 restores the cluster with them") {
		t.Errorf("the restore does not say that the users are missing:\n%s", &out)
	}
}
