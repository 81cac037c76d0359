package group

import (
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func TestBatchWithAGapIsVoid(t *testing.T) {
	var l referee
	for _, step := range []struct {
		number, piece uint64
		want          verdict
	}{{1, 0, staged}, {1, 2, void}, {2, 1, void}, {2, 0, void}} {
		if _, got := l.judge(&piece{number: step.number, piece: step.piece, pieces: 3}, true); got != step.want {
			t.Errorf("%+v is judged %v", step, got)
		}
	}
}

var someMembers = []Member{{"a", true}, {"b", false}}

func someRequest() *request {
	return &request{group: 2, term: 3, at: mark{4, 2}, committed: 5, entries: []*raft.Log{
		{Index: 5, Term: 3, Type: raft.LogNoop},
		{Index: 6, Term: 3, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(configurationOf(someMembers))},
		{Index: 7, Term: 3, Data: []byte("x")},
	}}
}

// Nodes of other versions read these bytes, from the network and from their disks.
func TestBytesOfVersionOne(t *testing.T) {
	f := func(got []byte, want ...byte) {
		t.Helper()
		if string(got) != string(want) {
			t.Errorf("%v, want %v", got, want)
		}
	}
	f(someRequest().encode(), 1, 2, 0, 3, 4, 2, 5, 0, 0, 0, 0, 0, 0, 3, 1, 3, 0, 1, 3, 1, 2, 1, 'a', 1, 1, 'b', 0, 1, 3, 2, 1, 'x')
	f((&answer{term: 2, yes: true, last: mark{3, 4}, applied: 5, part: []byte("x")}).encode(), 1, 2, 1, 3, 4, 5, 0, 1, 'x', 0)
	f(claim{2, 3}.encode(), 1, 0, 2, 3)
	f((&piece{2, 3, 4, 5, 6, 7, []byte("x"), nil}).encode(), 1, 1, 2, 3, 4, 5, 6, 7, 'x')
	f((&position{mark{2, 3}, 4, 5, 6, someMembers, 7}).encode(), 1, 2, 3, 4, 5, 6, 7, 2, 1, 'a', 1, 1, 'b', 0)
	if _, err := decodeRequest([]byte{2}); err == nil || !strings.Contains(err.Error(), "version 2") {
		t.Errorf("a later version is read with %v", err)
	}
}

func FuzzDecoders(f *testing.F) {
	whole := someRequest().encode()
	for n := range len(whole) + 1 {
		f.Add(whole[:n])
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		_, _ = decodeAnswer(p)
		_, _ = decodePosition(p)
		_, _, _ = decodeRecord(p)
		if q, err := decodeRequest(p); err == nil {
			if again, err := decodeRequest(q.encode()); err != nil || !reflect.DeepEqual(q, again) {
				t.Errorf("%+v comes back as %+v, %v", q, again, err)
			}
		}
	})
}
