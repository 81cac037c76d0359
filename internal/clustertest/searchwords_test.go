package clustertest_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestSynonymsAndDictionariesBelongToTheCluster(t *testing.T) {
	tell(t, "", func(s story) {
		x, y := s.client(a), s.client(b)
		x.Expect("FT.CREATE i SCHEMA t TEXT;HSET 1 t boy;HSET 2 t child;HSET 3 t boy;HSET 4 t toy", "OK; 1; 1; 1; 1")
		y.Expect("FT.SYNUPDATE none g boy;FT.DICTDEL d word;FT.SPELLCHECK i joy;FT.SPELLCHECK i toy",
			"Unknown index name; 0; [[TERM joy [[0.5 boy] [0.25 toy]]]]; (empty array)")
		x.Expect("FT.SYNUPDATE i g kid child boy", "OK")
		y.Expect("FT.DICTADD i joys slang gone;FT.DICTDEL i gone;MULTI;FT.DICTADD d one;FT.SYNUPDATE i h toy game;EXEC", "3; 1; OK; QUEUED; QUEUED; [1 OK]")
		hasAll := func(node int) {
			s.client(node).Expect("FT.SEARCH i child NOCONTENT;FT.AGGREGATE i kid|game GROUPBY 0 REDUCE COUNT 0 AS n;FT.DICTDUMP i;FT.SYNDUMP i;"+
				`FT.SPELLCHECK i "joy one" TERMS INCLUDE i TERMS EXCLUDE d`,
				"[3 2 1 3]; [1 [n 4]]; [joys slang]; [boy [g] child [g] game [h] kid [g] toy [h]]; [[TERM joy [[0.5 boy] [0.25 toy] [0 joys]]]]")
		}
		hasAll(b)
		hasAll(c)
		s.Restart(a)
		s.Settle()
		hasAll(a)

		x = s.client(a)
		x.Expect("FT.ALTER i SCHEMA ADD v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2", "OK")
		if reply := testkit.Must(s, x.Conn, strings.Fields("FT.HYBRID i SEARCH kid VSIM @v x")...); reply.Elems[1].Int != 3 {
			s.Errorf("FT.HYBRID: %v", reply)
		}

		long := []string{"FT.DICTADD", "long"}
		for i := range 9000 {
			long = append(long, fmt.Sprintf("%0250d", i))
		}
		if reply := testkit.Ask(s, x.Conn, long...); !strings.Contains(reply, "the definitions of a cluster") {
			s.Errorf("a dictionary beyond the bound: %s", reply)
		}

		x.Expect("FT.DROPINDEX i;FT.CREATE i SCHEMA t TEXT;FT.SYNDUMP i;FT.DICTDUMP d;FLUSHALL;FT.DICTDUMP d", "OK; OK; (empty array); [one]; OK; (empty array)")
	})
}
