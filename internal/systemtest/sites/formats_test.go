package sites

import (
	"testing"

	"hyperkv/internal/testkit"
)

// The fixture is the directory of a site 1, with journal and snapshot of version 2. Each has notes of all kinds that
// no other site has seen. It is never written anew.
func TestDataOfVersionTwoOpens(t *testing.T) {
	all := newSites(t, 2)
	a, b := all[0], all[1]
	testkit.Unzip(t, "testdata/version2.zip", a.dir)
	b.start()
	b.do("INCRBY n 100", "SET text later", "SADD s gone", "RPUSH l last", "ZINCRBY z 1 m")
	a.start("--site-peers", "2=127.0.0.1:1")
	a.await("members cleared by", "CRDT.DEBUG", "cleared")
	a.await("text removed by", "CRDT.DEBUG", "deleted")
	testkit.Must(t, a, "CONFIG", "SET", "site_peers", a.peers)
	b.await(`"111"`, "GET", "n")
	agree(all...)
	for want, command := range map[string][]string{
		`"later"`:                         {"GET", "text"},
		"(integer) 2":                     {"SCARD", "s"},
		"1) \"b\"\n2) \"c\"\n3) \"last\"": {"LRANGE", "l", "0", "-1"},
		`"2.5"`:                           {"ZSCORE", "z", "m"},
		"(integer) 99999999999999":        {"PEXPIRETIME", "h"},
		"1) 1) \"5-1\"\n   2) 1) \"f\"\n      2) \"v\"": {"XRANGE", "x", "-", "+"},
	} {
		testkit.Expect(t, b, want, command...)
	}
}
