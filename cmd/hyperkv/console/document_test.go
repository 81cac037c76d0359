package console_test

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestDocumentsStayText(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	has(t, v.edit("doc", "ReJSON-RL create", "", `{"id":18446744073709551615,"f":1.0}`, ""), "200 ")
	has(t, v.edit("doc", "ReJSON-RL create", "", "1", ""), "already exists")
	equal(t, "the page", string(v.key("doc", "").Rows[0][0].Data), "{\n  \"id\": 18446744073709551615,\n  \"f\": 1.0\n}")

	seen, version := v.seen("doc"), v.key("doc", "").Version
	testkit.Must(t, c, "JSON.NUMINCRBY", "doc", "$.f", "1")
	equal(t, "the version has changed", v.key("doc", "").Version != version, true)
	has(t, v.edit("doc", "ReJSON-RL change", "", "[]", seen), "another client has changed")
	has(t, v.edit("doc", "ReJSON-RL change", "", "[", v.seen("doc")), "EOF while parsing a list")
	testkit.Must(t, c, "PEXPIREAT", "doc", "4102444800000")
	has(t, v.edit("doc", "ReJSON-RL change", "", "[ 2.0 ]", v.seen("doc")), "200 ")
	testkit.Expect(t, c, `"[2.0]"`, "JSON.GET", "doc")
	testkit.Expect(t, c, "(integer) 4102444800000", "PEXPIRETIME", "doc")

	testkit.Must(t, c, "JSON.ARRAPPEND", "doc", "$", `"`+strings.Repeat("x", 600<<10)+`"`)
	has(t, v.key("doc", "").Problem, "more than 512 KiB")
}
