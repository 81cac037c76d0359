package cluster

import (
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// A user is changed, and changed back while the cluster still agrees on the first change.
func TestChangeBackStands(t *testing.T) {
	c := testkit.StartCluster(t, 3, "--cluster-election-timeout", "2000")
	conn := c.Nodes[0].Target("server").Dial(t).(*testkit.Conn)
	defer conn.Close()
	testkit.Must(t, conn, "ACL", "SETUSER", "ada", "~first")
	for round := range 30 {
		for _, pattern := range []string{"~second", "~first"} {
			if err := conn.Write([]byte("ACL SETUSER ada resetkeys " + pattern + "\r\n")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Duration(round) * 50 * time.Microsecond)
		}
		for range 2 {
			if v, _, err := conn.Frame(testkit.Patience); err != nil || v.Err() != nil {
				t.Fatal(v, err)
			}
		}
		if user := testkit.Must(t, conn, "ACL", "GETUSER", "ada").String(); !strings.Contains(user, "~first") {
			t.Fatalf("round %d: the acknowledged rule is lost: %s", round, user)
		}
	}
}
