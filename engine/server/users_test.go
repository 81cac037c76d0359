package server_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

func write(t testing.TB, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// A file of users as people save it, read again with mistakes and without, and written.
func TestUserFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	write(t, path, "\ufeff# Who may do what.\r\n\r\nuser app on >secret ~app:* +@all -@admin\r\n   \r\n# soon to go\r\nuser old on nopass +ping\r\n")
	s := familykit.Serve(t, map[string]string{"aclfile": path, "auth_password": "master"}, embedded.Families()...)
	login := func(name, password string) testkit.Client {
		t.Helper()
		c := s.Dial(t)
		testkit.Expect(t, c, "OK", "AUTH", name, password)
		return c
	}
	// The file does not name the default user, who keeps the password.
	stranger := s.Dial(t)
	testkit.Expect(t, stranger, "(error) NOAUTH Authentication required.", "PING")
	admin, app, old := login("default", "master"), login("app", "secret"), login("old", "")
	testkit.Expect(t, app, "OK", "SET", "app:1", "x")
	testkit.Expect(t, old, "PONG", "PING")

	// All mistakes are named, and nothing changes.
	write(t, path, "user app on >other +@all ~*\nuser new on +nope +@nope %X~a >hidden\nusr x\nuser app\n")
	got := testkit.Ask(t, admin, "ACL", "LOAD")
	for _, want := range []string{
		path + ":2: Error in applying operation '+nope': Unknown command or category name in ACL. ", "'+@nope'", path + ":2: Syntax error. ",
		path + ":3 should start with user keyword followed by the username. ", "WARNING: Duplicate user 'app' found on line 4. ",
		"WARNING: ACL errors detected, no change to the previously active ACL rules was performed",
	} {
		if !strings.HasPrefix(got, "(error) ERR ") || !strings.Contains(got, want) || strings.Contains(got, "hidden") {
			t.Errorf("%s is not in %s", want, got)
		}
	}
	testkit.Expect(t, app, "(error) NOPERM No permissions to access a key", "GET", "other")
	testkit.Expect(t, old, "PONG", "PING")
	login("app", "secret").Close()

	// Who is not in the file any more has to go; who is stays, with other rules.
	write(t, path, "user app on >other +@all ~*\n# the newest\nuser new on >hidden\n")
	testkit.Expect(t, admin, "OK", "ACL", "LOAD")
	testkit.Expect(t, app, "(nil)", "GET", "other")
	if _, err := old.Do("PING"); !testkit.IsClosed(err) {
		t.Errorf("a client whose user is gone: %v", err)
	}
	testkit.Expect(t, stranger, "(error) WRONGPASS invalid username-password pair or user is disabled.", "AUTH", "app", "secret")

	// What is saved is what there is, without passwords, and comments stay.
	testkit.Expect(t, admin, "OK", "ACL", "SETUSER", "late", "on", ">later", "+get")
	testkit.Expect(t, admin, "OK", "ACL", "SAVE")
	text, err := os.ReadFile(path)
	lines := strings.Split(string(text), "\n")
	if err != nil || len(lines) != 6 || !strings.HasPrefix(lines[0], "user app on sanitize-payload #") || lines[1] != "# the newest" ||
		!strings.HasPrefix(lines[2], "user new on sanitize-payload #") || !strings.HasPrefix(lines[3], "user default on sanitize-payload #") ||
		strings.Contains(string(text), "hidden") || strings.Contains(string(text), ">") {
		t.Errorf("%v\n%s", err, text)
	}
	before := testkit.Ask(t, admin, "ACL", "LIST")
	testkit.Expect(t, admin, "OK", "ACL", "LOAD")
	testkit.Expect(t, admin, before, "ACL", "LIST")
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	testkit.Expect(t, admin, "(error) ERR Error loading ACLs, opening file '"+path+"': No such file or directory", "ACL", "LOAD")
	testkit.Expect(t, admin, "OK", "ACL", "SAVE")
	testkit.Expect(t, admin, "OK", "ACL", "LOAD")
	testkit.Expect(t, admin, before, "ACL", "LIST")
}

// A server does not start with users of whom it is not clear what they may do.
func TestUsersThatKeepAServerFromStarting(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	write(t, path, "user a on +nope\n")
	f := func(want string, settings map[string]string) {
		t.Helper()
		cfg, err := config.FromMap(settings)
		if err != nil {
			t.Fatal(err)
		}
		e, err := engine.New(engine.Options{Config: cfg, Families: embedded.Families()})
		if err == nil {
			e.Close()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	f("Unknown command or category name", map[string]string{"aclfile": path})
	f("No such file or directory", map[string]string{"aclfile": path + "x"})
	f("define them in one of the two", map[string]string{"aclfile": path, "users": "user a on"})
	f("user b: +nope: Unknown command or category name in ACL\nuser c: Unmatched parenthesis in acl selector starting at '(+get'", map[string]string{"users": "user a on\nuser b +nope\nuser c (+get"})
}

// requirepass is the password of the default user, and ACL may give him others.
func TestRequirePass(t *testing.T) {
	s := familykit.Serve(t, map[string]string{"auth_password": "first", "users": "user app on nopass +@all ~* &*"}, embedded.Families()...)
	admin := s.Dial(t)
	testkit.Expect(t, admin, "OK", "AUTH", "first")
	try := func(password string, want bool) {
		t.Helper()
		c := s.Dial(t)
		defer c.Close()
		if got := testkit.Ask(t, c, "AUTH", password) == "OK"; got != want {
			t.Errorf("%s is right: %v", password, got)
		}
	}
	testkit.Expect(t, admin, "OK", "ACL", "SETUSER", "default", ">second")
	try("first", true)
	try("second", true)
	// A change that is taken back, because another setting is refused, takes no password away.
	if got := testkit.Ask(t, admin, "CONFIG", "SET", "requirepass", "third", "port", "1"); !strings.HasPrefix(got, "(error)") {
		t.Fatal(got)
	}
	try("first", true)
	try("second", true)
	try("third", false)
	testkit.Expect(t, admin, "OK", "CONFIG", "SET", "requirepass", "third")
	try("first", false)
	try("second", false)
	try("third", true)
	testkit.Expect(t, admin, "OK", "CONFIG", "SET", "requirepass", "")
	c := s.Dial(t)
	testkit.Expect(t, c, "PONG", "PING")
	testkit.Expect(t, c, "OK", "ACL", "SETUSER", "default", "off")
	testkit.Expect(t, c, "PONG", "PING") // who is in stays in
	testkit.Expect(t, s.Dial(t), "(error) NOAUTH Authentication required.", "PING")
	testkit.Expect(t, s.Dial(t), "(error) WRONGPASS invalid username-password pair or user is disabled.", "AUTH", "default", "")
}

// Passwords are in none of the places where commands are shown, and no client is disconnected late.
func TestPasswordsAreNotShown(t *testing.T) {
	s := familykit.Serve(t, map[string]string{"slowlog_log_slower_than": "0"}, embedded.Families()...)
	c := s.Dial(t)
	testkit.Expect(t, c, "OK", "ACL", "SETUSER", "u", "on", ">secret")
	testkit.Expect(t, c, "OK", "AUTH", "u", "secret")
	testkit.Expect(t, s.Dial(t), "(error) WRONGPASS invalid username-password pair or user is disabled.", "AUTH", "u", "secret2")
	admin := s.Dial(t)
	for _, command := range []string{"SLOWLOG GET 100", "ACL LOG", "ACL LIST", "ACL GETUSER u", "CLIENT LIST", "CONFIG GET *"} {
		if got := testkit.Ask(t, admin, strings.Fields(command)...); strings.Contains(got, "secret") {
			t.Errorf("%s: %s", command, got)
		}
	}
	testkit.Expect(t, admin, "(integer) 1", "ACL", "DELUSER", "u")
	if v, err := c.Receive(testkit.Patience); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, %v", v, err)
	}
}

// Who listens to what he may not hear any more is disconnected, whatever changed the rules.
func TestListenersOfLostChannels(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	write(t, path, "user a on nopass +@all &news.* &x\nuser b on nopass +@all &*\n")
	s := familykit.Serve(t, map[string]string{"aclfile": path}, embedded.Families()...)
	listen := func(user, command, channel string) testkit.Client {
		t.Helper()
		c := s.Dial(t)
		testkit.Expect(t, c, "OK", "AUTH", user, "")
		if got := testkit.Ask(t, c, command, channel); strings.HasPrefix(got, "(error)") {
			t.Fatalf("%s %s: %s", command, channel, got)
		}
		return c
	}
	f := func(c testkit.Client, stays bool) {
		t.Helper()
		if !stays {
			if v, err := c.Receive(testkit.Patience); !errors.Is(err, io.EOF) {
				t.Errorf("stays: %v, %v", v, err)
			}
			return
		}
		if _, err := c.Do("PING"); err != nil {
			t.Error(err)
		}
	}
	admin := s.Dial(t)
	one, pattern, x, other := listen("a", "SUBSCRIBE", "news.1"), listen("a", "PSUBSCRIBE", "news.*"), listen("a", "SSUBSCRIBE", "x"), listen("b", "SUBSCRIBE", "news.1")
	refused := s.Dial(t)
	testkit.Expect(t, refused, "OK", "AUTH", "a", "")
	testkit.Expect(t, refused, "(error) NOPERM No permissions to access a channel", "SUBSCRIBE", "news.1", "y")
	testkit.Expect(t, refused, "(error) NOPERM No permissions to access a channel", "PSUBSCRIBE", "news.1*")
	testkit.Expect(t, refused, "(error) NOPERM No permissions to access a channel", "PUBLISH", "y", "hello")
	testkit.Expect(t, refused, "(integer) 1", "SPUBLISH", "x", "hello")
	if _, err := x.Receive(testkit.Patience); err != nil {
		t.Fatal(err)
	}
	testkit.Expect(t, admin, "OK", "ACL", "SETUSER", "a", "resetchannels", "&news.?", "&x")
	f(pattern, false)
	f(one, true)
	f(x, true)
	write(t, path, "user a on nopass +@all &news.*\nuser b on nopass +@all &y\n")
	testkit.Expect(t, admin, "OK", "ACL", "LOAD")
	f(x, false)
	f(other, false)
	f(one, true)
}
