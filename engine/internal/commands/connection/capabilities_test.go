package connection

import (
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// The replies in this file are those of Valkey 9.1.

func TestCapabilityFilters(t *testing.T) {
	s := serve(t, nil)
	capable, plain := s.Dial(t), s.Dial(t)
	capableID, plainID := field(ask(t, capable, "CLIENT", "INFO"), "id"), field(ask(t, plain, "CLIENT", "INFO"), "id")
	expect(t, "OK", plain, "CLIENT", "CAPA", "unheard-of")
	expect(t, "OK", capable, "CLIENT", "CAPA", "unheard-of", "Redirect")
	expect(t, "RESET", capable, "RESET")
	if got := field(ask(t, capable, "CLIENT", "INFO"), "capa"); got != "r" {
		t.Errorf("capa=%s after RESET", got)
	}
	for filter, want := range map[string]string{"CAPA": capableID, "NOT-CAPA": plainID} {
		if got := ids(ask(t, plain, "CLIENT", "LIST", "ID", capableID, plainID, filter, "r")); !slices.Equal(got, []string{want}) {
			t.Errorf("%s r lists %v, want %s", filter, got, want)
		}
	}
	expect(t, "ERR Unknown capa found in the provided filter: rx", plain, "CLIENT", "KILL", "CAPA", "rx")
	expect(t, "ERR Unknown capa found in the NOT-CAPA filter: x", plain, "CLIENT", "LIST", "NOT-CAPA", "x")
	testkit.Expect(t, plain, "(integer) 1", "CLIENT", "KILL", "CAPA", "r")
	gone(t, capable)
}

func TestPipelineCounters(t *testing.T) {
	s := serve(t, nil)
	c, observer := testkit.ConnectTo(t, "tcp", s.Addr), s.Dial(t)
	id := field(testkit.Must(t, c, "CLIENT", "INFO").Text(), "id")
	const commands = 5
	if err := c.Write([]byte(strings.Repeat("GET a\r\n", commands))); err != nil { // one segment, so one read
		t.Fatal(err)
	}
	for range commands {
		if _, err := c.Receive(testkit.Patience); err != nil {
			t.Fatal(err)
		}
	}
	line := ask(t, observer, "CLIENT", "LIST", "ID", id)
	for name, want := range map[string]int{"read-events": 2, "avg-pipeline-len-cnt": 2, "avg-pipeline-len-sum": 1 + commands} {
		if got := number(t, line, name); got != want {
			t.Errorf("%s=%d, want %d", name, got, want)
		}
	}
}

func TestHelloNamesTheAvailabilityZone(t *testing.T) {
	hello := func(settings map[string]string) []resp.Value {
		return testkit.Must(t, serve(t, settings).Dial(t), "HELLO").Elems
	}
	if reply := hello(map[string]string{"node_zone": "rack-1"}); len(reply) != 14 {
		t.Errorf("without availability_zone: %v", reply)
	}
	if reply := hello(map[string]string{"availability_zone": "eu-1a"}); len(reply) != 16 || reply[14].Text() != "availability_zone" || reply[15].Text() != "eu-1a" {
		t.Errorf("with availability_zone: %v", reply)
	}
}
