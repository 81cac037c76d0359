package users

import (
	"strings"
	"testing"
)

var testRules = Rules{Commands: NewCatalogue([]Command{
	{Name: "get", Categories: CategoryNamed("read") | CategoryNamed("fast")},
	{Name: "set", Categories: CategoryNamed("write")},
	{Name: "config", Categories: CategoryNamed("slow")},
	{Name: "config|get", Categories: CategoryNamed("admin")},
	{Name: "config|set", Categories: CategoryNamed("admin")},
	{Name: "auth", Categories: CategoryNamed("connection")},
	{Name: "publish", Categories: CategoryNamed("pubsub")},
})}

func userOf(t testing.TB, rules string) *User {
	t.Helper()
	words, _, ok := Join(strings.Fields(rules))
	u, err := testRules.Change(testRules.New("u"), words)
	if !ok || err != nil {
		t.Fatalf("%s: %v", rules, err)
	}
	return u
}

// request asks for a command by its full name; *name is a key that is read, =name one that is written.
func request(line string) *Request {
	words := strings.Fields(line)
	q := &Request{Free: words[0] == "auth"}
	q.Command, _ = testRules.Commands.find(words[0])
	for i, word := range words {
		switch word[0] {
		case '*':
			q.Keys = append(q.Keys, Key{i, Read})
		case '=':
			q.Keys = append(q.Keys, Key{i, Write})
		case '&':
			q.Channels = append(q.Channels, Channel{At: i})
		case '@':
			q.Channels = append(q.Channels, Channel{At: i, Pattern: true})
		}
		q.Args = append(q.Args, []byte(strings.TrimLeft(word, "*=&@")))
	}
	return q
}

func TestJudge(t *testing.T) {
	f := func(rules, line string, want Reason, wantAt int) {
		t.Helper()
		if got, at := userOf(t, rules).Judge(request(line)); got != want || at != wantAt {
			t.Errorf("%s: %s: got %v at %d, want %v at %d", rules, line, got, at, want, wantAt)
		}
	}
	f("", "get *a", NoCommand, 0)
	f("", "auth x", Allowed, 0)
	f("+get", "get *a", NoKey, 1)
	f("+get ~a", "get *a", Allowed, 0)
	f("+get ~a", "get *b", NoKey, 1)
	f("+get ~a*", "get *abc *b", NoKey, 2)
	f("+get %W~a", "get *a", NoKey, 1)
	f("+get %W~a ~*", "get *a", Allowed, 0)
	f("+set %R~a %W~a", "set =a", Allowed, 0)
	f("+@all ~*", "publish &news", NoChannel, 1)
	f("+@all ~* &new*", "publish &news", Allowed, 0)
	f("+@all ~* &new*", "publish @news", NoChannel, 1)
	f("+@all ~* &new*", "publish @new*", Allowed, 0)
	f("+config|get", "config|set", NoCommand, 0)
	f("+config -config|set", "config|get", Allowed, 0)
	f("+get|yes ~*", "get YES", Allowed, 0)
	f("+get|yes ~*", "get yesterday", NoCommand, 0)
	// One selector has to allow all of it, and the reason is that of the one which came furthest.
	f("+get ~a (+set ~b)", "set =b", Allowed, 0)
	f("+get ~a (+set ~b)", "set =a", NoKey, 1)
	f("+set (+get ~a)", "get *a *b", NoKey, 2)
	f("+@all ~b (+@all ~a)", "get *a *b", NoKey, 2)
}

func TestEverything(t *testing.T) {
	f := func(rules string, want bool) {
		t.Helper()
		if got := userOf(t, rules).Everything(); got != want {
			t.Errorf("%s: %v", rules, got)
		}
	}
	f("+@all ~* &*", true)
	f("+@all ~*", false)
	f("+@all -get ~* &*", false)
	f("+@all -get +get ~* &*", true)
	f("+@all ~a (+@all ~* &*)", true)
	f("+@all ~a &* (~*)", false)
	if !testRules.Default().Everything() {
		t.Error("the default user is limited")
	}
}

func TestReadsAnyKey(t *testing.T) {
	f := func(rules string, want bool) {
		t.Helper()
		if got := userOf(t, rules).ReadsAnyKey(request("get *a")); got != want {
			t.Errorf("%s: %v", rules, got)
		}
	}
	f("+get ~*", true)
	f("+get %R~*", true)
	f("+get %W~* ~a", false)
	f("+get ~a* ~?", false)
	f("+get ~a (~*)", false)
	f("+get ~a (+get ~*)", true)
}

// A line makes the same user again.
func TestString(t *testing.T) {
	f := func(rules, want string) {
		t.Helper()
		u := userOf(t, rules)
		if got := u.String(); got != "user u "+want {
			t.Errorf("%s: %s", rules, got)
		}
		again, err := testRules.Read("f", u.String())
		if err != nil || len(again) != 1 || again[0].String() != u.String() {
			t.Errorf("%s: again: %v %v", rules, again, err)
		}
	}
	f("", "off sanitize-payload resetchannels -@all")
	f("on nopass ~* &* +@all", "on nopass sanitize-payload ~* &* +@all")
	f("%W~a %R~b %R~a &c +get -@read +GET skip-sanitize-payload", "off skip-sanitize-payload ~a %R~b resetchannels &c -@all -@read +get")
	f("+config|get +config (+get ~x) clearselectors (-@all &*)", "off sanitize-payload resetchannels -@all +config (&* -@all)")
}

func TestAccepts(t *testing.T) {
	f := func(rules, password string, want bool) {
		t.Helper()
		if got := userOf(t, rules).Accepts([]byte(password)); got != want {
			t.Errorf("%s: %q: %v", rules, password, got)
		}
	}
	f("on", "", false)
	f("on >a >b", "b", true)
	f("on >a >b", "ab", false)
	f("on >a <a", "a", false)
	f("on nopass", "whatever", true)
	f(">a", "a", false)
	f("nopass", "a", false)
	f("on #2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b", "secret", true)
}

func TestSyntaxErrorShowsNoPassword(t *testing.T) {
	for rules, want := range map[string]string{
		"on allkey": "'allkey'", ">x nopas": "'nopas'", "on %X~a": "'%X~a'", "on (~a typo)": "'(~a typo)'", "Onn": "'Onn'", ">x allkyes": "'allkyes'",
		"on hunter2": "rule 2 ", "on >my hunter2": "rule 3 ", ">my %hunter2": "rule 2 ", "on (>hunter2)": "rule 2 ", "password=hunter2": "rule 1 ",
	} {
		_, err := testRules.Read("f", "\nuser app "+rules)
		if err == nil || !strings.HasPrefix(err.Error(), "f:2: Syntax error. See "+want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", rules, err)
		}
	}
	if _, err := testRules.Read("f", "user app +@all\u00a0>hunter2"); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Error(err)
	}
}

func TestRead(t *testing.T) {
	all, err := testRules.Read("f", "# the users\r\n\r\nuser a on\t >x  ~*\r\n\tuser b ( ~a\t+get )\n")
	if err != nil || len(all) != 2 || all[1].String() != "user b off sanitize-payload resetchannels -@all (~a resetchannels -@all +get)" || !all[0].Accepts([]byte("x")) {
		t.Fatalf("got %v, %v", all, err)
	}
	// All mistakes are told, and none repeats a password.
	_, err = testRules.Read("f", "user a >secret +nope on% >more\n\nusr b\nuser\nuser a\nuser c (+get\nuser d +get +no +@no")
	want := "f:1: Error in applying operation '+nope': Unknown command or category name in ACL. f:1: Syntax error. See 'on%'. " +
		"f:3 should start with user keyword followed by the username. f:4 should start with user keyword followed by the username. " +
		"WARNING: Duplicate user 'a' found on line 5. f:6: Unmatched parenthesis in selector definition." +
		"f:7: Error in applying operation '+no': Unknown command or category name in ACL. " +
		"f:7: Error in applying operation '+@no': Unknown command or category name in ACL. "
	if err == nil || err.Error() != want {
		t.Errorf("got %v\nwant %s", err, want)
	}
}

func TestRewrite(t *testing.T) {
	all, err := testRules.Read("f", "user a on\nuser b\nuser c off")
	if err != nil {
		t.Fatal(err)
	}
	got := Rewrite(all, "# first\r\nuser b on\n  # then\nuser gone\n\nuser a\n# last")
	want := "# first\n" + all[1].String() + "\n  # then\n" + all[0].String() + "\n# last\n" + all[2].String() + "\n"
	if got != want {
		t.Errorf("got %q", got)
	}
}

func TestAccounts(t *testing.T) {
	a := NewAccounts(testRules)
	set := func(name, rules string) *Account {
		t.Helper()
		account, err := a.Change(name, func(u *User) (*User, error) {
			if u == nil {
				u = testRules.New(name)
			}
			return testRules.Change(u, strings.Fields(rules))
		})
		if err != nil {
			t.Fatal(err)
		}
		return account
	}
	bob := set("bob", "on >x +get ~*")
	if a.Login("bob", []byte("x")) != bob || a.Login("bob", []byte("y")) != nil || a.Login("eve", []byte("x")) != nil {
		t.Error("the wrong ones get in")
	}
	// Who has the account sees every change, and can do nothing once it is deleted.
	if set("bob", "-get +set") != bob || bob.User().Name() != "bob" {
		t.Error("bob has another account")
	}
	if why, _ := bob.User().Judge(request("get *a")); why != NoCommand {
		t.Errorf("got %v", why)
	}
	if deleted := a.Delete("bob", "eve", DefaultName); len(deleted) != 1 || deleted[0] != bob {
		t.Errorf("deleted %v", deleted)
	}
	if why, _ := bob.User().Judge(request("set =a")); why != NoCommand || bob.Name() != "bob" || a.Login("bob", []byte("x")) != nil {
		t.Error("bob goes on")
	}
	if set("bob", "on") == bob {
		t.Error("the new bob is the old one")
	}
	ann := set("ann", "on")
	all, _ := testRules.Read("f", "user ann on nopass\nuser default off")
	if deleted := a.Replace(all); len(deleted) != 1 || deleted[0].Name() != "bob" || !ann.User().NoPassword() || a.Default().User().Enabled() {
		t.Errorf("deleted %v", deleted)
	}
}

func BenchmarkJudge(b *testing.B) {
	u, q := userOf(b, "+@all -config ~session:* ~cache:*"), request("get *cache:1")
	for b.Loop() {
		u.Judge(q)
	}
}
