package console

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// On 401 the page shows the login form and stops asking, so it would not notice that the server is back.
func TestStoppingServerLogsNobodyOut(t *testing.T) {
	var c Console
	f := func(want int) {
		t.Helper()
		r, w := httptest.NewRequest(http.MethodPost, "http://localhost/console/look", strings.NewReader("{}")), httptest.NewRecorder()
		r.Header.Set("Origin", "http://localhost")
		r.Header.Set("Content-Type", "application/json")
		if c.ServeHTTP(w, r); w.Code != want {
			t.Errorf("%d %s, want %d", w.Code, w.Body, want)
		}
	}
	f(http.StatusUnauthorized)
	c.Close()
	f(http.StatusServiceUnavailable)
}

// A transfer holds its turn until its request has ended, which is after the answer has been written.
func TestTransfersTakeTurns(t *testing.T) {
	c := &Console{transfers: make(chan struct{}, transfersMax)}
	ran := 0
	act := transfer(func(*session, http.ResponseWriter, *http.Request) (any, error) {
		ran++
		return nil, nil
	})
	begin := func(ctx context.Context) error {
		_, err := act(&session{console: c, transferring: make(chan struct{}, 1)}, httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil))
		return err
	}
	writing, written := context.WithCancel(t.Context())
	defer written()
	for range transfersMax {
		_ = begin(writing)
	}
	impatient, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := begin(impatient); err == nil || ran != transfersMax {
		t.Errorf("%d transfers have run, and the last got %v", ran, err)
	}
	written()
	if err := begin(t.Context()); err != nil {
		t.Error(err)
	}
}
