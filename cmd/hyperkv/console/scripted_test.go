package console_test

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// A program sends no version of a key, and does not split its text into lines.
func TestRequestsOfPrograms(t *testing.T) {
	t.Parallel()
	s, c, v := loggedIn(t)
	for line, want := range map[string]string{
		"EVAL \"local n = 7\nreturn n\" 0": "(integer) 7", "ECHO 'a\r\nGET b'": `a\r\nGET b`, "ECHO \"a\x00b\"": `a\x00b`, "\nPING\n": "PONG",
		"HSET hash\n  a 1\n  b 2": "(integer) 2", "DEL a\rget hash": "400 ", "DEL \"a\"\n\n GET hash": "400 ", "DEL hash\x00b": "400 ", "": "",
	} {
		has(t, v.run(line), want)
	}
	testkit.Must(t, c, "SADD", "set", "a", "b")
	testkit.Must(t, c, "XADD", "stream", "*", "f", "v")
	for _, kind := range []string{"hash", "set", "stream"} {
		has(t, v.edit(kind, kind+" remove", "1-1", "", ""), "200 ")
		has(t, v.edit("gone", kind+" delete", "", "", ""), "200 ")
		has(t, v.edit("gone", kind+" expire", "", "", ""), "200 ")
		has(t, v.edit(kind, "string delete", "", "", ""), "409 ")
	}
	has(t, v.post("edit", object{"key": []byte("gone"), "type": "set", "action": "expire", "seconds": 5}, nil), "409 ")
	has(t, v.post("edit", object{"key": []byte("new"), "type": "string", "action": "create", "seconds": -1}, nil), "200 ")

	// A member that is changed would lose its TTL if that could not be read.
	testkit.Must(t, c, strings.Fields("ACL SETUSER job on >secret ~* +@all -spexpiretime")...)
	job := s.visit(t)
	has(t, job.login("job", "secret"), "200 ")
	has(t, job.edit("set", "set change", "a", "c", ""), "403 ", "spexpiretime")

	// Any other request needs only the commands that carry it out.
	for _, row := range [][3]string{{"-sismember", "set remove", "b"}, {"-type", "set delete", ""}} {
		testkit.Must(t, c, strings.Fields("ACL SETUSER job on >secret ~* +@all "+row[0])...)
		job := s.visit(t)
		has(t, job.login("job", "secret"), "200 ")
		has(t, job.edit("set", row[1], row[2], "c", ""), "200 ")
	}
	testkit.Expect(t, c, "(integer) 0", "EXISTS", "set")
}
