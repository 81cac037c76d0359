package archiving

import (
	"crypto/tls"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"hyperkv/internal/testkit"
)

// Every command takes the CA of the endpoint, and the commands that it suggests repeat all that reaches the archive.
func TestEndpointWithItsOwnCA(t *testing.T) {
	s := newStory(t)
	ca, buckets := testkit.NewAuthority(t, "ca"), s3mem.New()
	s.must(buckets.CreateBucket("bucket"))
	endpoint := httptest.NewUnstartedServer(gofakes3.New(buckets).Server())
	endpoint.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Sign("s3").Pair}}
	endpoint.StartTLS()
	defer endpoint.Close()
	key := filepath.Join(t.TempDir(), "the key")
	s.succeeds("", "backup", "keygen", key)
	s.archive, s.flags = "s3://bucket/a", []string{"--s3-endpoint", endpoint.URL, "--s3-region", "test", "--encryption-key-file", key}
	s.env = append(s.env, "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret")
	s.start("--aof-enabled", "no")
	s.do("SET k v")
	s.backup("backup 1: full", "--cacert", ca.File)
	s.expect("v", "--cacert", ca.File)
	s.succeeds(": ok", "backup", "verify", s.archive, "--cacertdir", filepath.Dir(ca.File))
	s.succeeds("has 1 backup", "backup", "prune", s.archive, "--keep", "1d", "--cacert", ca.File)
	s.fails("--cacert: ", "backup", "list", s.archive, "--cacert", key)
	s.runSuggested(s.fails("there is no backup 7", "restore", s.archive, "x", "--backup", "7", "--cacert", ca.File), "list")
	s.runSuggested(s.fails("no backup has", "restore", s.archive, "x", "--at", "@1", "--cacert", ca.File), "list")
	s.env = append(s.env, "AWS_CA_BUNDLE="+ca.File)
	s.backup("backup 2: full", "--cacert", testkit.NewAuthority(t, "of the server").File)
}
