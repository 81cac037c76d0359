package generator

import (
	"sync/atomic"
	"testing"
	"time"
)

// What was due and never got out is said, and its waiting enters the latency.
func TestOpenLoopReportsWhatItCouldNotSend(t *testing.T) {
	target := newToy(t, func([]byte) (string, bool) {
		time.Sleep(10 * time.Millisecond)
		return "+OK\r\n", false
	})
	w := Workload{Ops: []Op{MustOp("get", 70), MustOp("set", 30)}, Connections: 1, Pipeline: 1, Rate: 1000, Duration: 500 * time.Millisecond}
	r, err := Run(t.Context(), target, w)
	if err != nil {
		t.Fatal(err)
	}
	if r.Unsent < 300 || r.Unsent+r.Requests < 495 || r.Unsent+r.Requests > 505 {
		t.Errorf("%d unsent, %d answered", r.Unsent, r.Requests)
	}
	if r.Latency.P50 < 100_000 {
		t.Errorf("p50 %.0f µs", r.Latency.P50)
	}
}

func TestErrorRepliesAreCountedAndNamed(t *testing.T) {
	var n atomic.Int64
	target := newToy(t, func([]byte) (string, bool) {
		switch i := n.Add(1); {
		case i%10 == 0:
			return "-OOM command not allowed when used memory > 'maxmemory'.\r\n", false
		case i%100 == 1:
			return "!5\r\nERR x\r\n", false
		}
		return "+OK\r\n", false
	})
	w := Workload{Ops: []Op{MustOp("set", 1)}, Connections: 4, Pipeline: 4, Requests: 1000, Timeout: 5 * time.Second}
	r, err := Run(t.Context(), target, w)
	if err != nil {
		t.Fatal(err)
	}
	if r.Requests != 1000 || r.Errors != 110 || len(r.ErrorTexts) != 2 || r.ErrorTexts[0].Count != 100 || r.ErrorTexts[1].Text != "ERR x" {
		t.Errorf("%d requests, %d errors, %+v", r.Requests, r.Errors, r.ErrorTexts)
	}
}
