package console_test

import (
	"fmt"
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
	large := v.key("doc", "")
	source := object{"key": []byte("doc"), "type": "ReJSON-RL", "bytes": large.Length}
	equal(t, "a large document", fmt.Sprint(large.Problem, len(large.Rows[0][0].Data), large.Length), "256 614408")
	equal(t, "its text", string(ask[[]byte](v, "download", source)), testkit.Must(t, c, "JSON.GET", "doc").Text())
	testkit.Must(t, c, "JSON.ARRAPPEND", "doc", "$", `"`+strings.Repeat("x", 17<<20)+`"`)
	has(t, v.key("doc", "").Problem+v.post("download", source, nil), "shown: the document is too large", `"error":"the document is too large`)
}

func TestDocumentsWithBOM(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	for i, file := range []string{"\ufeff[\"é\"]", "\xff\xfe[\x00\"\x00\xe9\x00\"\x00]\x00", "\xfe\xff\x00[\x00\"\x00\xe9\x00\"\x00]"} {
		key, seen := fmt.Sprint("doc", i), ""
		for _, action := range []string{"create", "change", "replace"} {
			has(t, v.edit(key, "ReJSON-RL "+action, "", file, seen), "200 ")
			equal(t, action, testkit.Must(t, c, "JSON.GET", key).Text(), `["é"]`)
			testkit.Must(t, c, "JSON.SET", key, "$", "0")
			seen = v.seen(key)
		}
	}
	has(t, v.edit("half", "ReJSON-RL create", "", "\xff\xfe\"\x00\x00\xd8\"\x00", ""), "503 ")
	has(t, v.edit("text", "string create", "", "\ufeff1", ""), "200 ")
	equal(t, "a string", testkit.Must(t, c, "GET", "text").Text(), "\ufeff1")
}
