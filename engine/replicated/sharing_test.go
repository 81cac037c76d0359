package replicated

import (
	"log/slog"
	"maps"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/scripting"
	"hyperkv/internal/config"
)

// newSharing returns the sharing of an engine without a cluster.
func newSharing(t *testing.T) *sharing {
	t.Helper()
	e, err := engine.New(engine.Options{Config: config.Default(), Families: []engine.Family{scripting.Family}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	return &sharing{Dataset: &Dataset{engine: e, o: Options{Params: e.Params}, log: slog.New(slog.DiscardHandler)}}
}

// A node that adopts a topology does not take back what a client changes at that moment.
func TestChangeDuringAdoptionStands(t *testing.T) {
	s := newSharing(t)
	e := s.engine
	change := func(version string) error {
		for _, user := range []string{"ada", "default"} {
			if err := e.Accounts.Define(user, "on ~"+version); err != nil {
				return err
			}
		}
		return e.Scripting().AddLibrary([]byte("#!lua name=l\nredis.register_function('f', function() return '" + version + "' end)"))
	}
	if err := change("old"); err != nil {
		t.Fatal(err)
	}
	s.known = s.local()

	// Settings are adopted first, so this change comes in the middle.
	e.Params.OnChange("slowlog-max-len", func(string) error { return change("new") })
	shared := maps.Clone(s.known)
	shared[kindSetting+"slowlog-max-len"] = []byte("7")
	s.adopt(shared)
	for _, key := range []string{kindUser + "ada", kindUser + "default", kindLibrary + "l"} {
		if text := string(s.local()[key]); !strings.Contains(text, "new") {
			t.Errorf("%s is %q again", key, text)
		}
	}
}

// A publish that has failed may reach the topology later, when a client has changed the entry back.
func TestChangeBackAfterFailedPublishStands(t *testing.T) {
	const key = kindUser + "ada"
	s := newSharing(t)
	define := func(rules string) {
		t.Helper()
		if err := s.engine.Accounts.Define("ada", rules); err != nil {
			t.Fatal(err)
		}
	}
	define("on ~old")
	s.known = s.local()
	want := string(s.known[key])

	define("on ~new")
	failed := s.beginPublish()
	define("on ~old")
	if got := string(s.beginPublish()[key]); got != want {
		t.Errorf("the next publish has %q, want %q", got, want)
	}
	s.adopt(failed)
	if got := string(s.local()[key]); got != want {
		t.Errorf("the node has %q, want %q", got, want)
	}
}
