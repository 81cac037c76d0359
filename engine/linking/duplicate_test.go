package linking

import (
	"errors"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"hyperkv/internal/config"
)

func TestInstancesDiffer(t *testing.T) {
	f := func(a, b string, want bool) {
		t.Helper()
		if instancesDiffer(a, b) != want || instancesDiffer(b, a) != want {
			t.Errorf("%q and %q: want %v", a, b, want)
		}
	}
	f("server a", "server a", false)
	f("server a", "server b", true)
	f("cluster a", "cluster a", false)
	f("cluster a", "cluster b", true)
	f("cluster a", "server a", true)
	f("", "", false)
	f("server a", "", true)
	f("cluster a", "", false) // a node that has yet to join
}

func TestClosedLinkDoesNotHideTheRefusalOfADuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ps peers
		ps.begin(2, config.NewParams(config.Default()), slog.New(slog.DiscardHandler))
		tell := func(err error, want string) {
			t.Helper()
			if ps.tell(1, err); ps.all[1].trouble != want {
				t.Errorf("after %v the trouble is %q, want %q", err, ps.all[1].trouble, want)
			}
		}
		refusal := errors.New(duplicateCause + " 2")
		tell(refusal, refusal.Error())
		tell(io.EOF, refusal.Error())
		time.Sleep(time.Minute)
		tell(io.EOF, "EOF")
		tell(refusal, refusal.Error())
		tell(nil, "")
		tell(io.EOF, "EOF")
	})
}

func TestNodesThatARecoveryHasLeftBehindAreRefused(t *testing.T) {
	var id identity
	f := func(instance string, refused bool) {
		t.Helper()
		if err := id.checkRecovery(instance); (err != nil) != refused {
			t.Errorf("%q: %v", instance, err)
		}
	}
	f("", false)
	f("cluster a", false)
	f(RecoveredClusterID("cluster a", 7), false)
	f("cluster a", true)
	f("", true)
	f(RecoveredClusterID("cluster a", 20), false)
	f(RecoveredClusterID("cluster a", 7), true)
	f(RecoveredClusterID("cluster a", 20), false)
	f("cluster b", false) // the site was bootstrapped again
}
