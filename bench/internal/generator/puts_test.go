package generator

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// putTo loads a toy that speaks unencrypted HTTP/2, with 12 calls in flight.
func putTo(t *testing.T, handler http.HandlerFunc) (Result, error) {
	s := httptest.NewUnstartedServer(handler)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	defer s.Close()
	return RunPuts(t.Context(), Target{Address: s.Listener.Addr().String()}, Workload{Connections: 3, Pipeline: 4, Duration: 20 * time.Millisecond})
}

func TestPutsAreInFlightTogether(t *testing.T) {
	const beforeValue = "\x00\x00\x00\x00\x34" + "\x0a\x10key:000000000000" + "\x12\x20"
	var calls atomic.Int64
	all := make(chan struct{})
	result, err := putTo(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if value, ok := strings.CutPrefix(string(body), beforeValue); !ok || len(value) != 32 || r.URL.Path != "/etcdserverpb.KV/Put" {
			t.Errorf("%s: %q", r.URL, body)
		}
		if calls.Add(1) == 12 {
			close(all)
		}
		select {
		case <-all:
		case <-r.Context().Done():
		}
		w.Write(make([]byte, 5))
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	})
	if err != nil || result.Requests != calls.Load() {
		t.Errorf("%d of %d calls counted, %v", result.Requests, calls.Load(), err)
	}
}

func TestRefusedPutFailsTheRun(t *testing.T) {
	_, err := putTo(t, func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.Header().Set("Grpc-Status", "8")
		w.Header().Set("Grpc-Message", "too many requests")
	})
	if err == nil || !strings.Contains(err.Error(), "too many requests") {
		t.Errorf("error %v", err)
	}
}
