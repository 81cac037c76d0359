package config

import (
	"strings"
	"testing"
)

// What YAML takes for something else is never taken over: the message names line, setting and cure.
func TestQuotesAreMissing(t *testing.T) {
	f := func(line, want string) {
		t.Helper()
		// Other lines are read, and their mistakes told as well.
		got := mistakes(t, Options{File: source(t, "# a file\nmax_memory: x\n"+line+"\ntimeout: [5]\nport: y\n")})
		if len(got) != 3 || !strings.HasPrefix(got[0], "hyperkv.yaml:2: max_memory: want") || !strings.HasPrefix(got[2], "hyperkv.yaml:5: port: want") {
			t.Errorf("%s: %q", line, got)
		}
		if want = "hyperkv.yaml:3: " + want; len(got) > 1 && got[1] != want {
			t.Errorf("%s:\n got %s\nwant %s", line, got[1], want)
		}
	}
	const quote = "put the value in quotes, because YAML takes it for something else: "
	f("host: *", `host: `+quote+`host: "*"`)
	f("host: * # all", `host: `+quote+`host: "*"`)
	f("node_id: @home", `node_id: `+quote+`node_id: "@home"`)
	f("node_id: a: b", `node_id: `+quote+`node_id: "a: b"`)
	f("node_id: !home", `node_id: `+quote+`node_id: "!home"`)
	for _, password := range []string{
		"!secret", "!secret word", "&x", "~", "@x", "%x", "*x", "`x", "[x]", "[x", "{x}", "{x", "x: y", `"x"y`, "'x", "#x", "!!binary aGVsbG8=", "|x", ">x",
	} {
		f("auth_password: "+password, `auth_password: `+quote+`auth_password: "..."`)
	}
	f("requirepass: !secret", `requirepass: `+quote+`auth_password: "..."`)
	f("node_id x", "node_id: a colon is missing behind the name")
	f("node_id:\u00a0x", "node_id: there is a no-break space behind the colon: write a plain one")
	f("```yaml", "this line is Markdown: remove it")
	f("node_id:x", "node_id: a space is missing behind the colon")
}

// What is YAML stays so.
func TestQuotesAreNotMissing(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if c := load(t, Options{File: source(t, text)}); c.AuthPassword != want {
			t.Errorf("%s: %q", text, c.AuthPassword)
		}
	}
	f(`auth_password: "!secret"`, "!secret")
	f(`auth_password: '~'`, "~")
	f(`auth_password: ""`, "")
	f(`auth_password:`, "")
	f(`auth_password: # none`, "")
	f(`auth_password: ## none`, "")
	f(`auth_password: null`, "")
	f(`auth_password: a#b`, "a#b")
	f(`auth_password: x # old`, "x")
	f(`auth_password: !!str 123`, "123")
	f("auth_password: >-\n  a\n  b", "a b")
	f("masterauth: &x word\nauth_password: *x", "word")
	f("auth_password: \"a\n  b\"", "a b")
	f("{auth_password: a, port: 1}", "a")
}

func TestCharactersThatAreNoYAML(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if got := mistakes(t, Options{File: source(t, text)}); len(got) != 1 || got[0] != want {
			t.Errorf("%q: %q", text, got)
		}
	}
	f("port: 1\n# f\xfcr alle\n", "hyperkv.yaml:2: the byte 0xfc is not UTF-8: save the file as UTF-8")
	f("port: 1\r\nnode_id: a\r\nauth_password: w\xf6rd\r\n", "hyperkv.yaml:3: the byte 0xf6 is not UTF-8: save the file as UTF-8")
	f("port: 1\nnode_id: a\x1b[0m\n", "hyperkv.yaml:2: there is a control character, U+001B: remove it")
}

// However many mistakes there are, the file is not looked at without end.
// Each look parses the file, and so allocates.
func TestSlipsAreBounded(t *testing.T) {
	f := func(what, text string, looksMax int) {
		t.Helper()
		// The parser reads all the sound lines before it stumbles.
		text = strings.Repeat("port: 1\n", 1000) + text
		o := Options{File: source(t, text)}
		one := testing.AllocsPerRun(1, func() { _, _ = yamlRoot([]byte(text)) })
		if looks := testing.AllocsPerRun(1, func() { mistakes(t, o) }) / one; looks > float64(looksMax) {
			t.Fatalf("%s: as many allocations as %.0f looks at the file, want at most %d", what, looks, looksMax)
		}
	}
	// Besides the looks, each search for a slip parses the lines singly.
	const search = 10
	f("slips", strings.Repeat("a: *\n", 200), (slipsMax+1)*(search+2))
	f("suspects", strings.Repeat("a: [\n", 200), search+suspectsMax+1)
	f("a long file", strings.Repeat("a: *\n", slipBytesMax/5), 3)
	for _, text := range []string{strings.Repeat("a: *\n", 5000), strings.Repeat("a: *\n", 200_000), strings.Repeat("a: [\n", 10_000)} {
		if got := mistakes(t, Options{File: source(t, text)}); len(got) == 0 || len(got) > slipsMax+1 {
			t.Errorf("%d mistakes", len(got))
		}
	}
}
