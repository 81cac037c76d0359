//go:build lmdb_powerdns || lmdb_bmatsuo || lmdb_static || lmdb_system

package testkit

import "testing"

func TestLMDBTagIsKnown(t *testing.T) {
	if LMDBTag() == "" {
		t.Error("the test program does not know its tag")
	}
}
