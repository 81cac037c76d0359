package console

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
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
