package clustertest_test

import (
	"fmt"
	"strings"
	"testing"
)

// The pipelines of many clients share connections to the leaders. Each client gets its own replies, in its own database
// and as its own user, also while the leaders change.
func TestForwardedPipelinesOfManyClients(t *testing.T) {
	tell(t, "", func(s story) {
		s.client(a).Expect("ACL SETUSER reader on nopass ~* +@read +select", "OK")
		var stops []func()
		for range 12 {
			stops = append(stops, s.client(b).Count())
		}
		var clients []client
		for database := range 3 {
			clients = append(clients, s.client(b))
			clients[database].Expect(fmt.Sprint("SELECT ", database), "OK")
		}
		reader := s.client(b)
		reader.Expect("AUTH reader any;SELECT 1", "OK; OK")
		for round, leader := range []int{a, c, b, a} {
			s.lead(leader, "0 1 3")
			for range 10 {
				for database, x := range clients {
					x.Post(fmt.Sprintf("SET a %[1]d-%[2]d;SET d %[1]d;GET a;LPUSH a x;SET b;MSET {b}1 %[1]d {b}2 %[2]d;MGET {b}1 {b}2;GET d", database, round))
				}
				for database, x := range clients {
					for want := range strings.SplitSeq(fmt.Sprintf("OK;OK;%[1]d-%[2]d;WRONGTYPE…;ERR wrong number…;OK;[%[1]d %[2]d];%[1]d", database, round), ";") {
						x.Hears(want)
					}
				}
				reader.Expect("GET a;SET a 1;GET d", fmt.Sprintf("1-%d; NOPERM…; 1", round))
			}
		}
		for _, stop := range stops {
			stop()
		}
		s.agree(a, b, c)
	})
}
