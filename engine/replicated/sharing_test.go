package replicated

import (
	"log/slog"
	"maps"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/scripting"
	"hyperkv/engine/server"
	"hyperkv/internal/config"
	"hyperkv/internal/topology"
)

// newSharing returns the sharing of an engine without a cluster, whose files have a password and the user "filed".
func newSharing(t *testing.T) *sharing {
	t.Helper()
	c, err := config.FromMap(map[string]string{"auth_password": "filed", "users": "user filed on ~filed", "worker_threads": "1"})
	if err != nil {
		t.Fatal(err)
	}
	families := []engine.Family{scripting.Family, server.Family}
	e, err := engine.New(engine.Options{Config: c, Families: families})
	if err != nil {
		t.Fatal(err)
	}
	s := &sharing{Dataset: &Dataset{engine: e, o: Options{Params: e.Params, Families: families}, log: slog.New(slog.DiscardHandler)}}
	s.configured, s.written = entriesOf(e), entriesOf(e)
	t.Cleanup(func() { s.dropScratch(); e.Close() })
	return s
}

// next tries commands, whose words have | between them, on a topology. It returns the next topology and the replies.
func (s *sharing) next(t *testing.T, on *topology.Topology, commands ...string) (*topology.Topology, string) {
	t.Helper()
	change := new(engine.SharedChange)
	for _, command := range commands {
		var args [][]byte
		for word := range strings.SplitSeq(command, "|") {
			args = append(args, []byte(word))
		}
		change.Commands = append(change.Commands, args)
	}
	changes, err := s.try([]waitingChange{{SharedChange: change}}, on.Shared)
	if err != nil {
		t.Fatal(err)
	}
	next := on.Next()
	s.enter(changes, next)
	var replies []string
	for _, reply := range change.Replies {
		replies = append(replies, strings.TrimSpace(string(reply)))
	}
	return next, strings.Join(replies, "; ")
}

func library(version string) string {
	return "#!lua name=l\nredis.register_function('f', function() return '" + version + "' end)"
}

func TestOnlyAdoptionChangesTheNode(t *testing.T) {
	s := newSharing(t)
	before := entriesOf(s.engine)
	next, _ := s.next(t, new(topology.Topology), "ACL|SETUSER|ada|on", "ACL|DELUSER|filed", "CONFIG|SET|timeout|7|requirepass|set", "FUNCTION|LOAD|"+library("1"))
	if changes := before.changesTo(entriesOf(s.engine)); len(changes) > 0 {
		t.Errorf("the node has %q before the cluster has agreed", changes)
	}
	s.adopt(next.Shared)
	if changes := before.changesTo(entriesOf(s.engine)); len(changes) != 6 || len(changes.changesTo(next.Shared)) > 0 {
		t.Errorf("the node has changed by %q, and the cluster by %q", changes, next.Shared)
	}
}

// Each command is tried on a topology that loses, and again on the one that has won.
func TestCommandRunsAgainOnTheNewerState(t *testing.T) {
	f := func(winner, command, wantReply, key string, wantTexts ...string) {
		t.Helper()
		s := newSharing(t)
		first, _ := s.next(t, new(topology.Topology), "ACL|SETUSER|ada|on|>old")
		s.next(t, first, command)
		second, _ := s.next(t, first, winner)
		third, reply := s.next(t, second, command)
		s.adopt(third.Shared)
		got := string(entriesOf(s.engine)[key])
		for _, want := range wantTexts {
			if !strings.HasPrefix(reply, wantReply) || !strings.Contains(got, want) {
				t.Errorf("%s behind %s: %s, and %s is %q", command, winner, reply, key, got)
			}
		}
	}
	const hashOfNew = "#11507a0e2f5e69d5"
	f("ACL|SETUSER|ada|resetpass|>new", "ACL|SETUSER|ada|~k", "+OK", kindUser+"ada", "on sanitize-payload "+hashOfNew, "~k")
	f("ACL|SETUSER|ada|<old", "ACL|SETUSER|ada|<old|~k", "-ERR", kindUser+"ada", "on sanitize-payload resetchannels")
	f("ACL|DELUSER|ada", "ACL|DELUSER|ada", ":0", kindUser+"ada", "")
	f("ACL|SETUSER|default|-info", "CONFIG|SET|requirepass|new", "+OK", keyDefaultUser, hashOfNew, "-info")
	f("CONFIG|SET|requirepass|new", "ACL|SETUSER|default|-info", "+OK", keyDefaultUser, hashOfNew, "-info")
	f("FUNCTION|LOAD|"+library("1"), "FUNCTION|LOAD|"+library("2"), "-ERR", kindLibrary+"l", "'1'")
	f("ACL|SETUSER|other", "ACL|SETUSER|filed|~more", "+OK", kindUser+"filed", "~filed ~more")
}

// A node that adopts a topology does not take back what a transaction changes at that moment. It does afterwards, if the cluster
// has not taken the change.
func TestChangeDuringAdoptionStands(t *testing.T) {
	s := newSharing(t)
	e := s.engine
	old, _ := s.next(t, new(topology.Topology), "ACL|SETUSER|ada|~old", "ACL|SETUSER|default|resetkeys|~old", "FUNCTION|LOAD|"+library("old"))
	s.adopt(old.Shared)

	// Settings are adopted first, so this change comes in the middle.
	e.Params.OnChange("slowlog-max-len", func(string) error {
		for _, user := range []string{"ada", "default"} {
			if err := e.Accounts.Define(user, "on ~new"); err != nil {
				return err
			}
		}
		return e.Scripting().AddLibrary([]byte(library("new")))
	})
	shared := maps.Clone(old.Shared)
	shared[kindSetting+"slowlog_max_len"] = []byte("7")
	s.adopt(shared)
	for _, want := range []string{"new", "old"} {
		for _, key := range []string{kindUser + "ada", keyDefaultUser, kindLibrary + "l"} {
			if text := string(entriesOf(e)[key]); !strings.Contains(text, want) {
				t.Errorf("%s is %q, want %s", key, text, want)
			}
		}
		s.resynchronize()
	}
}

// A request that has failed may reach the topology later, when a client has changed the entry back.
func TestChangeBackAfterFailedRequestStands(t *testing.T) {
	const key = kindUser + "ada"
	s := newSharing(t)
	first, _ := s.next(t, new(topology.Topology), "ACL|SETUSER|ada|on|~old")
	s.adopt(first.Shared)
	late, _ := s.next(t, first, "ACL|SETUSER|ada|resetkeys|~new")
	back, _ := s.next(t, late, "ACL|SETUSER|ada|resetkeys|~old")
	s.adopt(late.Shared)
	s.adopt(back.Shared)
	if got, want := string(entriesOf(s.engine)[key]), string(first.Shared[key]); got != want {
		t.Errorf("the node has %q, want %q", got, want)
	}
}

// A node of 0.3.0 shares only the setting if its own files have that password.
func TestPasswordWithoutItsUser(t *testing.T) {
	s := newSharing(t)
	s.adopt(entries{keyPassword: []byte("new")})
	s.resynchronize()
	if line := string(entriesOf(s.engine)[keyDefaultUser]); !strings.Contains(line, "#11507a0e2f5e69d5") || strings.Count(line, "#") != 1 {
		t.Errorf("the default user is %q", line)
	}
}
