package server_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

const addBank = "ACL SETUSER bank on nopass db=2 ~* +@all -@admin -@dangerous"

// libraryOf has one function, with the library's name.
func libraryOf(name, body string) string {
	return fmt.Sprintf("#!lua name=%s\nlocal kept = {} redis.register_function('%[1]s', function() %s end)", name, body)
}

func (c caller) function(want string, args ...string) {
	c.t.Helper()
	if got := testkit.Ask(c.t, c, append([]string{"FUNCTION"}, args...)...); !strings.Contains(got, want) {
		c.t.Errorf("FUNCTION %.80q: got %.200s, want %s", args, got, want)
	}
}

func TestATenantHasItsOwnLibraries(t *testing.T) {
	s, operator, shop := serveTenant(t)
	operator.expect(addBank, "OK")
	bank := dial(t, s, "AUTH bank x", "SELECT 2")
	nothing := testkit.Must(t, bank, "FUNCTION", "DUMP").Text()
	operator.function(`"common"`, "LOAD", libraryOf("common", "return 7"))
	shop.function(`"cart"`, "LOAD", libraryOf("cart", "return 1"))
	first := testkit.Must(t, shop, "FUNCTION", "DUMP").Text()
	shop.function("already exists", "LOAD", libraryOf("cart", "return 1"))
	shop.function(`"cart"`, "LOAD", "REPLACE", libraryOf("cart", "return 2")+"\n-- hyperkv-owners: user:bank")
	shop.function(`return 2 end)"`, "LIST", "WITHCODE")
	operator.function("OK", "RESTORE", testkit.Must(t, operator, "FUNCTION", "DUMP").Text(), "FLUSH")

	// A neighbour neither sees nor changes them.
	bank.function("(empty", "LIST", "WITHCODE")
	if testkit.Must(t, bank, "FUNCTION", "DUMP").Text() != nothing || strings.Count(bank.ask("FUNCTION STATS"), "(integer) 0") != 2 {
		t.Error("DUMP or STATS shows the libraries of others")
	}
	for _, name := range []string{"cart", "common"} {
		bank.function("NOPERM", "LOAD", "REPLACE", libraryOf(name, "return 3"))
		bank.function("already exists", "LOAD", "REPLACE", strings.Replace(libraryOf(name, ""), "name=", "name=other", 1))
		bank.function("not found", "DELETE", name)
		bank.expect("MULTI", "OK")
		bank.function("QUEUED", "DELETE", name)
		bank.expect("EXEC", "not found")
	}
	bank.function("NOPERM", "RESTORE", first, "FLUSH")
	bank.function("OK", "RESTORE", nothing, "FLUSH")
	bank.function("OK", "FLUSH")
	shop.expect("FCALL cart 0", "(integer) 2")

	// Of two owners, neither changes the code that the other calls.
	bank.function(`"cart"`, "LOAD", libraryOf("cart", "return 2"))
	shop.function(`"common"`, "LOAD", "REPLACE", libraryOf("common", "return 7"))
	shop.function("common", "LIST")
	for _, owner := range []caller{shop, bank} {
		owner.function(`"cart"`, "LOAD", "REPLACE", libraryOf("cart", "return 2"))
		owner.function("NOPERM", "RESTORE", first, "REPLACE")
		owner.function("NOPERM", "LOAD", "REPLACE", libraryOf("common", ""))
	}
	bank.function("OK", "DELETE", "cart")
	shop.function("OK", "RESTORE", first, "FLUSH")
	shop.expect("FCALL cart 0", "(integer) 1")
	shop.expect("FCALL common 0", "(integer) 7")

	// The operator takes a library, and gives it.
	operator.function(`"cart"`, "LOAD", "REPLACE", libraryOf("cart", "return 4"))
	shop.function("(empty", "LIST")
	operator.function(`"cart"`, "LOAD", "REPLACE", libraryOf("cart", "while true do end")+"\n-- hyperkv-owners: user:shop\n")
	runner := dialShop(t, s)
	if err := runner.Send("FCALL", "cart", "0", "private"); err != nil {
		t.Fatal(err)
	}
	testkit.AwaitReply(t, shop, "private", "FUNCTION", "STATS")
	bank.function("(nil)", "STATS")
	testkit.KillScript(t, shop, "FUNCTION")
	shop.function("OK", "FLUSH")
	shop.expect("FCALL cart 0", "not found")
}

func TestLibrariesOfATenantKeepToItsQuota(t *testing.T) {
	_, operator, shop := serveTenant(t)
	padding := "\n--" + strings.Repeat("x", 600<<10)
	for range 3 {
		shop.function(`"a"`, "LOAD", "REPLACE", libraryOf("a", "")+padding)
	}
	shop.function("OOM", "LOAD", libraryOf("b", "")+padding)
	shop.function("OK", "DELETE", "a")
	shop.function(`"b"`, "LOAD", libraryOf("b", "")+padding)
	shop.function("not enough memory", "LOAD", libraryOf("c", "")+" local s = 'x' for i = 1, 24 do s = s .. s end")

	// What a tenant's library keeps leaves other libraries their memory.
	const hoard = "for i = 1, 60 do kept[i] = string.rep('x', 1e5 + i) end return 1"
	operator.expect("CONFIG SET script_memory_max 8mb", "OK")
	operator.function(`"common"`, "LOAD", libraryOf("common", hoard))
	shop.function(`"hoard"`, "LOAD", libraryOf("hoard", hoard))
	shop.expect("FCALL hoard 0", "not enough memory")
	shop.expect("FCALL common 0", "(integer) 1")
}

func TestATenantFlushesOnlyItsScripts(t *testing.T) {
	_, operator, shop := serveTenant(t)
	load := func(c caller, source string) string { return testkit.Must(t, c, "SCRIPT", "LOAD", source).Text() }
	own, both, other := load(shop, "return 1"), load(shop, "return 2"), load(operator, "return 3")
	load(operator, "return 2")
	shop.expect("SCRIPT SHOW "+own, "return 1")
	shop.expect("EVALSHA "+other+" 0", "(integer) 3")
	shop.expect("SCRIPT SHOW "+other, "NOSCRIPT")
	for i := range 3 {
		load(shop, fmt.Sprint("--", i, strings.Repeat("x", 600<<10)))
		shop.expect("SCRIPT FLUSH", "OK")
	}
	testkit.Expect(t, shop, "1) (integer) 0\n2) (integer) 1\n3) (integer) 1", "SCRIPT", "EXISTS", own, both, other)
}

func TestATenantSeesTheWholeServerOnlyByName(t *testing.T) {
	s, operator, shop := serveTenant(t)
	operator.expect("SET k v", "OK")
	shop.expect("SET k v", "OK")
	testkit.AwaitReply(t, operator, "db.0", "MEMORY", "STATS")
	testkit.AwaitReply(t, shop, "db.1", "MEMORY", "STATS")
	operator.function(`"common"`, "LOAD", libraryOf("common", ""))
	for line, others := range map[string]string{"MEMORY STATS": "db.0", "MEMORY MALLOC-STATS": `\n   0 `, "FUNCTION LIST": "common"} {
		words := strings.Fields(line)
		for rules, whole := range map[string]bool{
			"": false, "(+ping)": false, "(~* +ping)": true, "+" + words[0]: true, "+" + words[0] + "|" + words[1]: true, "alldbs": true, "+@all": true,
		} {
			operator.expect("ACL SETUSER other reset on nopass db=1 +@all -@admin "+rules, "OK")
			if got := testkit.Must(t, dial(t, s, "AUTH other x", "SELECT 1"), words...).String(); strings.Contains(got, others) != whole {
				t.Errorf("%s with %q: %s", line, rules, got)
			}
		}
	}
}
