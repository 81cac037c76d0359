package replication

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/rdb"
	"hyperkv/internal/testkit"
)

// A Redis that does not know that fields expire becomes a replica all the same: it has them
// until they expire here, gets what commands that it does not know have set, and lives.
func TestReplicaWithoutFields(t *testing.T) {
	t.Parallel()
	primary, redis := startNode(t, "hyperkv2"), startNode(t, "redis")
	primary.do(t, "HSET", "h", "for-long", "1", "soon", "2", "for-good", "3")
	primary.do(t, "HPEXPIRE", "h", "100000000", "FIELDS", "1", "for-long")
	primary.do(t, "HPEXPIRE", "h", "1500", "FIELDS", "1", "soon")
	redis.follow(t, primary.Addr)
	testkit.Eventually(t, "the link is up", func() bool { return redis.info(t, "master_link_status") == "up" })
	if n := redis.do(t, "HLEN", "h"); n != "3" && n != "2" {
		t.Errorf("%s fields have come", n)
	}
	primary.do(t, "HSETEX", "h", "EX", "1000", "FIELDS", "1", "later", "4")
	primary.do(t, "HINCRBYFLOAT", "h", "later", "0.5")
	for _, command := range []string{"MULTI", "SET k v", "HEXPIRE h 1000 FIELDS 1 for-good", "EXEC"} {
		primary.do(t, strings.Fields(command)...)
	}
	testkit.Eventually(t, "the rest has come, and what expired is gone", func() bool {
		return redis.do(t, "HGET", "h", "later") == "4.5" && redis.do(t, "GET", "k") == "v" && redis.do(t, "HEXISTS", "h", "soon") == "0"
	})
	if n := redis.do(t, "HLEN", "h"); n != "3" {
		t.Errorf("the replica has %s fields", n)
	}
	// Its own file is one that it can load.
	if reply := redis.do(t, "DEBUG", "RELOAD"); reply != "OK" {
		t.Errorf("DEBUG RELOAD: %s", reply)
	}
	// A HyperKV that follows has the deadlines, whoever else does.
	ours := startNode(t, "hyperkv1")
	ours.follow(t, primary.Addr)
	testkit.Eventually(t, "it has the deadlines", func() bool {
		v, err := ours.c.Do("HTTL", "h", "FIELDS", "1", "for-long")
		return err == nil && len(v.Elems) == 1 && v.Elems[0].Int > int64(time.Hour/time.Second)
	})
}

// A replica that says to be a Valkey 9 is sent a file of its own kind when fields expire, and all
// others one that the oldest of them reads.
func TestSnapshotForValkey(t *testing.T) {
	primary := startNode(t, "hyperkv1")
	primary.do(t, "HSET", "h", "f", "v", "g", "w")
	for _, expires := range []bool{false, true} {
		want, form := "REDIS0010", rdb.TypeHashListpack
		if expires {
			primary.do(t, "HPEXPIREAT", "h", "4000000000000", "FIELDS", "1", "f")
			want, form = "VALKEY080", rdb.TypeHashValkey
		}
		c, err := net.Dial("tcp", primary.Addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(20 * time.Second))
		in := bufio.NewReader(c)
		fmt.Fprint(c, "REPLCONF listening-port 1\r\nREPLCONF version 9.1.0\r\nSYNC\r\n")
		for line := ""; !strings.HasPrefix(line, "$"); { // replies and signs of life before the length
			if line, err = in.ReadString('\n'); err != nil {
				t.Fatal(err)
			}
		}
		if start, err := in.Peek(9); err != nil || string(start) != want {
			t.Errorf("expires %v: it begins with %q, %v", expires, start, err)
		}
		f, err := rdb.OpenFile(in)
		if err != nil {
			t.Fatal(err)
		}
		if k, err := f.Next(); err != nil || k == nil || string(k.Name) != "h" || k.Type != form {
			t.Errorf("expires %v: %+v, %v", expires, k, err)
		}
	}
}
