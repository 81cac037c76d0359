package embedded_test

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
)

// oddPieces mean something to one of the texts that users go through.
var oddPieces = []string{
	"\u3000", "\u00a0", "\u0085", "\u2028", "\u2029", "\ufeff", "\x85", "\xa0", "\xff", "\x01", "\x1b", "\x7f", "é",
	`"`, `'`, `\`, `\x20`, `\n`, "(", ")", "~", "~*", "*", "&", "%", "#", ">", "<", "!", "|", ":", ",", "-", "+", "/", "..",
	"${HOME}", "$${", "${", "on", "off", "user", "a", "B", " ", "\n", "\r", "\t", "\x00",
}

func oddText(r *rand.Rand, anyBytes bool) (text string) {
	for range r.IntN(4) {
		piece := oddPieces[r.IntN(len(oddPieces))]
		if r.IntN(4) == 0 {
			piece = string([]byte{byte(r.UintN(256))})
		}
		if !anyBytes {
			piece = strings.ToValidUTF8(piece, "")
		}
		text += piece
	}
	return text
}

func oddRule(r *rand.Rand, anyBytes, inSelector bool) string {
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	switch n := r.IntN(10); {
	case n < 5:
		return pick("~", "~", "%R~", "%W~", "%RW~", "&", "+select|") + oddText(r, anyBytes)
	case n < 7 || inSelector:
		return pick("+get", "-get", "+@read", "-@fast", "+@all", "+config|get", "-config", "%R~*", "%W~*", "%RW~*", "allchannels", "resetkeys")
	case n < 8:
		return pick("on", "off", "nopass", "skip-sanitize-payload", ">"+oddText(r, true))
	}
	var rules []string
	for range r.IntN(5) {
		rules = append(rules, oddRule(r, anyBytes, true))
	}
	return "(" + testkit.Quote(rules...) + ")"
}

// addOddUsers gives the engine whatever ACL SETUSER takes of random names and rules.
func addOddUsers(e *engine.Engine, r *rand.Rand, anyBytes bool) {
	for range 60 {
		name := oddText(r, anyBytes)
		if users.ValidName(name) != nil {
			continue
		}
		for range 1 + r.IntN(8) {
			_ = e.Accounts.Set(name, []string{oddRule(r, anyBytes, false)}, nil) // a refusal changes nothing
		}
	}
}

func engineOf(t *testing.T, o config.Options) *engine.Engine {
	t.Helper()
	cfg, err := config.Load(o)
	if err != nil {
		t.Fatal(err)
	}
	e, err := engine.New(engine.Options{Config: cfg, Params: config.NewParams(cfg), Families: embedded.Families()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	return e
}

// sameUsers compares the users as they are in memory: their lines would agree even if writing lost something.
func sameUsers(t *testing.T, got, want *engine.Engine) {
	t.Helper()
	for _, u := range want.Accounts.All() {
		account := got.Accounts.Find(u.Name())
		if account == nil {
			t.Fatalf("%q is gone", u)
		}
		v := account.User()
		if !reflect.DeepEqual(v.Selectors(), u.Selectors()) || !reflect.DeepEqual(v.Flags(), u.Flags()) ||
			!reflect.DeepEqual(v.Passwords(), u.Passwords()) || v.NeedsKeys() != u.NeedsKeys() || v.Everything() != u.Everything() {
			t.Fatalf("got  %q\nwant %q\nselectors %q, want %q", v, u, v.Selectors(), u.Selectors())
		}
	}
	if n, m := len(got.Accounts.All()), len(want.Accounts.All()); n != m {
		t.Fatalf("%d users, want %d", n, m)
	}
}

// A user is the same after each way through text, whatever bytes are in names, patterns and selectors.
func TestUsersSurviveText(t *testing.T) {
	seed := testkit.Seed(t)
	each := func(name string, test func(t *testing.T, dir string, add func(*engine.Engine))) {
		t.Run(name, func(t *testing.T) {
			for round := range uint64(4) {
				r := rand.New(rand.NewPCG(seed, round))
				test(t, t.TempDir(), func(e *engine.Engine) { addOddUsers(e, r, round%2 == 0) })
			}
		})
	}
	write := func(t *testing.T, path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for file, text := range map[string]string{"hyperkv.yaml": "hz: 10\n", "redis.conf": "hz 10\n"} {
		each("CONFIG REWRITE to "+file, func(t *testing.T, dir string, add func(*engine.Engine)) {
			o := config.Options{File: filepath.Join(dir, file)}
			write(t, o.File, text)
			e := engineOf(t, o)
			for range 2 { // the second time there are users in the file
				add(e)
				if err := e.Params.Rewrite(); err != nil {
					t.Fatal(err)
				}
				restarted := engineOf(t, o)
				sameUsers(t, restarted, e)
				e = restarted
			}
		})
	}
	each("ACL SAVE", func(t *testing.T, dir string, add func(*engine.Engine)) {
		o := config.Options{Settings: map[string]string{"aclfile": filepath.Join(dir, "users.acl")}}
		write(t, o.Settings["aclfile"], "# a comment\n")
		e := engineOf(t, o)
		for range 2 {
			add(e)
			if err := e.Accounts.Save(); err != nil {
				t.Fatal(err)
			}
			sameUsers(t, engineOf(t, o), e)
		}
	})
	each("ACL LIST to ACL SETUSER", func(t *testing.T, _ string, add func(*engine.Engine)) {
		from, to := engineOf(t, config.Options{}), engineOf(t, config.Options{})
		add(from)
		for _, u := range from.Accounts.All() {
			words := strings.Split(u.String(), " ")
			rules, _, _ := users.Join(words[2:])
			if err := to.Accounts.Set(words[1], append([]string{"reset"}, rules...), nil); err != nil {
				t.Fatalf("%q: %v", u, err)
			}
		}
		sameUsers(t, to, from)
	})
	each("to another node", func(t *testing.T, _ string, add func(*engine.Engine)) {
		from, to := engineOf(t, config.Options{}), engineOf(t, config.Options{})
		add(from)
		for name, line := range from.Accounts.Lines() {
			if err := to.Accounts.Define(name, line); err != nil {
				t.Fatalf("%q: %v", line, err)
			}
		}
		sameUsers(t, to, from)
	})
}

// CONFIG REWRITE does not write a file that the next start would refuse for its size.
func TestTooManyUsersForTheConfiguration(t *testing.T) {
	o := config.Options{File: filepath.Join(t.TempDir(), "hyperkv.yaml")}
	if err := os.WriteFile(o.File, []byte("hz: 10\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	e := engineOf(t, o)
	if err := e.Accounts.Set("u", []string{"~" + strings.Repeat("k", 1<<20)}, nil); err != nil {
		t.Fatal(err)
	}
	if err := e.Params.Rewrite(); err == nil || !strings.Contains(err.Error(), "aclfile") {
		t.Errorf("%v", err)
	}
	engineOf(t, o)
}
