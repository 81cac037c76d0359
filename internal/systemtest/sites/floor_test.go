package sites

import (
	"path/filepath"
	"testing"

	"hyperkv/internal/testkit"
)

// A cluster of the last release whose level is held names that level, as a site of an older release would.
func TestSiteBelowTheFloorIsRefused(t *testing.T) {
	c := newCluster(t)
	c.Under = []string{"sh", "-c", `shift; exec "$0" "$@"`, testkit.LastReleaseBinary(t)}
	c.found(c.asSite()...)
	c.tool("set feature-level hold")
	c.server.start()
	c.server.do("SET k v")
	const refusal = "it has feature level 1, and the newer version needs level 6: upgrade to 0.6.0 first, or release the hold"
	c.server.await(refusal, "CRDT.STATUS")
	c.client(0).await(refusal, "CRDT.STATUS")
	testkit.Expect(t, c.client(0), "(nil)", "GET", "k")

	// The first upgraded node raises the cluster to the floor, in spite of the hold.
	c.Under = nil
	c.Nodes[0].Stop()
	c.Start(t, 0, c.asSite()...)
	c.client(1).await(`"v"`, "GET", "k")
}

// Neither site may pack its dots while the level is held, so both have to settle them.
func TestSitesCollectMetadataWhileALevelIsHeld(t *testing.T) {
	c := newCluster(t)
	c.found(c.asSite()...)
	c.tool("set feature-level hold")
	c.server.start()
	c.server.fill("server", 200)
	c.client(0).fill("cluster", 200)
	c.client(0).await("OK", "SET", "last", "v")
	c.server.await("(integer) 401", "DBSIZE")
	c.agree()
}

// testdata/withheld.zip has the directories of three sites that have run together: site 1 of 0.6.0, site 2 of 0.5.0 and site 3
// of 0.4.0. Site 1 has withheld a document from site 3, and sketches and suggestions from both. It is never written anew.
func TestStoredSitesGetWhatWasWithheld(t *testing.T) {
	all := newSites(t, 3)
	stored := testkit.Unzip(t, "testdata/withheld.zip", t.TempDir())
	for i, folder := range []string{"1", "2", "3"} {
		all[i].dir = filepath.Join(stored, folder)
		all[i].start()
	}
	for _, s := range all {
		s.await("(integer) 6", "DBSIZE")
	}
	oldest := all[2]
	oldest.await("99999999999999", "PEXPIRETIME", "{k}document")
	oldest.await("2", "JSON.ARRAPPEND", "{k}document", ".list", "20")
	oldest.await("1) (integer) 7", "CMS.INCRBY", "counts", "a", "4")
	oldest.await("(integer) 1", "BF.ADD", "seen", "b")
	agree(all...)
	for _, s := range all {
		testkit.Expect(t, s, `"[1,20]"`, "JSON.GET", "{k}document", ".list")
		testkit.Expect(t, s, "1) (integer) 7", "CMS.QUERY", "counts", "a")
		testkit.Expect(t, s, "1) (integer) 1\n2) (integer) 1", "BF.MEXISTS", "seen", "a", "b")
		testkit.Expect(t, s, "1) \"one\"\n2) \"p\"", "FT.SUGGET", "words", "o", "WITHPAYLOADS")
		testkit.Expect(t, s, `"ab"`, "GET", "text")
	}
}
