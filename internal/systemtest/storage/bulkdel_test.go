package storage

import "testing"

func TestBulkDeleteReadsNoValue(t *testing.T) {
	_, name := pretend()
	s := start(t, name)
	s.fill("old", 300)
	s.fill("new", 20)
	s.do("DEBUG DEMOTE")
	if n := s.during(loads, func() { s.do("BULKDEL DRYRUN old*", "BULKDEL MATCH old* TYPE string") }); n != 0 || s.fact(blocking) != 0 {
		t.Errorf("%d values were read", n)
	}
	s.expect("DBSIZE", "(integer) 20")
	if n := s.during(loads, func() { s.read("new", 0, 20) }); n != 20 {
		t.Errorf("only %d of the other values were on disk", n)
	}
}
