package server_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// Users with random rules may do the same as in Redis, whatever command they are asked about. The
// commands are those of all transcripts, so that every way of naming keys is among them.
func TestRandomUsersAgainstRedis(t *testing.T) {
	judge := testkit.StartRedis(t)
	if judge == nil {
		t.Skip("there is no redis-server to ask")
	}
	theirs := testkit.Connect(t, judge)
	ours, err := familykit.NewEngine(t, nil, embedded.Families()...).NewClient()
	if err != nil {
		t.Fatal(err)
	}
	defer ours.Close()
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))

	commands := known(t, testkit.TranscriptCommands(t, testkit.TranscriptFolders(t, "..")...), theirs, ours)
	names := both(texts(ask(t, theirs, "COMMAND", "LIST")), texts(ask(t, ours, "COMMAND", "LIST")))
	categories := both(texts(ask(t, theirs, "ACL", "CAT")), texts(ask(t, ours, "ACL", "CAT")))
	if len(commands) < 2000 || len(names) < 200 {
		t.Fatalf("only %d commands with %d names", len(commands), len(names))
	}
	rounds := 400
	if testing.Short() {
		rounds = 40
	}
	refused, allowed := 0, 0
	for range rounds {
		asked := make([][]string, 100)
		for i := range asked {
			asked[i] = commands[r.IntN(len(commands))]
		}
		rules := append([]string{"ACL", "SETUSER", "u", "reset"}, randomRules(r, names, categories, asked)...)
		want, got := testkit.Ask(t, theirs, rules...), testkit.Ask(t, ours, rules...)
		if want != got {
			t.Fatalf("%q: Redis %s, we %s", rules, want, got)
		}
		for _, command := range asked {
			args := append([]string{"ACL", "DRYRUN", "u"}, command...)
			want, got := verdict(t, theirs, args), verdict(t, ours, args)
			if want != got {
				t.Fatalf("%q\n%q: Redis %s, we %s", rules, command, want, got)
			}
			if want == "OK" {
				allowed++
			} else {
				refused++
			}
		}
	}
	if refused < allowed/10 || allowed < refused/10 {
		t.Errorf("%d were refused and %d allowed: that is no comparison", refused, allowed)
	}
}

// verdict is the reply to a DRYRUN without the name of the user, which Redis 7.0 leaves out.
func verdict(t *testing.T, c testkit.Doer, args []string) string {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	text := v.Text()
	return strings.Replace(text, "User u has", "This user has", 1)
}

// known leaves the commands that both servers have and that are well formed: where keys cannot be
// found, Redis leaves the refusal to the command, and here those that can be are asked about. DEBUG
// has no subcommands in Redis. Of two places to store in, the second counts, but Redis asks about both.
// WAIT has other categories since 7.2. Some writes show contents, and need read access only here.
func known(t *testing.T, commands [][]string, servers ...testkit.Doer) (left [][]string) {
	t.Helper()
	for _, command := range commands {
		if !showsContents(command) && !slices.ContainsFunc(servers, func(c testkit.Doer) bool {
			v, err := c.Do(append([]string{"ACL", "DRYRUN", "default"}, command...)...)
			line := strings.ToUpper(strings.Join(command, " "))
			if err != nil || v.Kind == resp.KindError || strings.HasPrefix(line, "DEBUG ") || strings.HasPrefix(line, "WAIT ") || strings.Contains(line, " STORE ") && strings.Contains(line, " STOREDIST ") {
				return true
			}
			v, err = c.Do(append([]string{"COMMAND", "GETKEYS"}, command...)...)
			return err != nil || v.Kind == resp.KindError && strings.Contains(v.Text(), "Invalid arguments")
		}) {
			left = append(left, command)
		}
	}
	return left
}

func showsContents(command []string) bool {
	has := func(from int, word string) bool {
		return slices.ContainsFunc(command[min(from, len(command)):], func(arg string) bool { return strings.EqualFold(arg, word) })
	}
	name := strings.ToUpper(command[0])
	compares := has(3, "IFEQ") || has(3, "IFNE") || has(3, "IFDEQ") || has(3, "IFDNE")
	return name == "SET" && compares || name == "ZADD" && has(2, "INCR") || (name == "XCLAIM" || name == "XAUTOCLAIM") && !has(6, "JUSTID")
}

func both(a, b []string) (common []string) {
	for _, name := range a {
		if slices.Contains(b, name) {
			common = append(common, name)
		}
	}
	slices.Sort(common)
	return common
}

// randomRules makes rules that are about the commands which will be asked for.
func randomRules(r *rand.Rand, names, categories []string, asked [][]string) []string {
	pick := func(from []string) string { return from[r.IntN(len(from))] }
	pattern := func() string {
		command := asked[r.IntN(len(asked))]
		text := []byte(strings.Map(func(c rune) rune {
			if c <= ' ' || c > '~' || strings.ContainsRune(`()"'\`, c) {
				return '?'
			}
			return c
		}, command[r.IntN(len(command))]))
		if len(text) > 12 {
			text = append(text[:12], '*')
		}
		for i := range text {
			if r.IntN(4) == 0 {
				text[i] = '*'
			}
		}
		return string(text) + pick([]string{"", "*"})
	}
	rule := func() string {
		switch r.IntN(12) {
		case 0:
			return pick([]string{"+@all", "+@all", "-@all", "allkeys", "resetkeys", "allchannels", "resetchannels"})
		case 1, 2:
			return pick([]string{"+@", "+@", "-@"}) + pick(categories)
		case 3, 4:
			return pick([]string{"+", "-"}) + pick(names)
		case 5:
			command := asked[r.IntN(len(asked))]
			// Redis accepts a first argument with white space, and then cannot load its own ACL file. We refuse it.
			if len(command) > 1 && !strings.ContainsAny(command[1], " \t\n\v\f\r\"'\\()\x00") {
				return "+" + command[0] + "|" + command[1]
			}
			return "+" + command[0]
		case 6:
			return "&" + pattern()
		}
		return pick([]string{"~", "~", "%R~", "%W~", "%RW~"}) + pattern()
	}
	rules := []string{pick([]string{"+@all", "+@all", "-@all"})}
	for range r.IntN(12) {
		rules = append(rules, rule())
	}
	for range r.IntN(3) {
		inner := []string{pick([]string{"+@all", "+@read", "+@write"})}
		for range r.IntN(6) {
			inner = append(inner, rule())
		}
		rules = append(rules, "("+strings.Join(inner, " ")+")")
	}
	return rules
}
