package s3

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"hyperkv/persist/archive"
)

// A fault answers one request in the place of the bucket.
type fault func(w http.ResponseWriter, r *http.Request, bucket http.Handler)

// A faultyBucket is on loopback, and answers the next requests by its faults. Safe for concurrent use.
type faultyBucket struct {
	archive.Store
	endpoint string
	mu       sync.Mutex
	faults   []fault
	ranges   []string // the Range header of each request
}

func newFaultyBucket(t *testing.T, silence time.Duration) *faultyBucket {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	buckets, b := s3mem.New(), &faultyBucket{}
	must(t, buckets.CreateBucket("bucket"))
	bucket := gofakes3.New(buckets).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := fault(func(w http.ResponseWriter, r *http.Request, bucket http.Handler) { bucket.ServeHTTP(w, r) })
		b.mu.Lock()
		if b.ranges = append(b.ranges, r.Header.Get("Range")); len(b.faults) > 0 {
			answer, b.faults = b.faults[0], b.faults[1:]
		}
		b.mu.Unlock()
		answer(w, r, bucket)
	}))
	t.Cleanup(server.Close)
	b.endpoint = server.URL
	var err error
	b.Store, err = open("s3://bucket/archive", Options{Endpoint: server.URL, Region: "test"}, silence)
	must(t, err)
	return b
}

// next sets the faults, and returns the ranges that were asked for since the last call.
func (b *faultyBucket) next(faults ...fault) (ranges []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	ranges, b.ranges, b.faults = b.ranges, nil, faults
	return ranges
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cutAfter sends so many bytes of the body, and then calls then and drops the connection.
func cutAfter(n int, then func(*http.Request)) fault {
	return func(w http.ResponseWriter, r *http.Request, bucket http.Handler) {
		whole := httptest.NewRecorder()
		bucket.ServeHTTP(whole, r)
		maps.Copy(w.Header(), whole.Header())
		w.Header().Set("Content-Length", strconv.Itoa(whole.Body.Len()))
		w.WriteHeader(whole.Code)
		_, _ = w.Write(whole.Body.Bytes()[:n])
		w.(http.Flusher).Flush()
		if then != nil {
			then(r)
		}
		panic(http.ErrAbortHandler)
	}
}

func (b *faultyBucket) expect(t *testing.T, name string, want []byte) {
	t.Helper()
	have, _, err := b.Get(t.Context(), name, 1<<20)
	if err != nil || !bytes.Equal(have, want) {
		t.Fatalf("%d bytes with the sum %.4x, want %d with %.4x: %v", len(have), sha256.Sum256(have), len(want), sha256.Sum256(want), err)
	}
}

func randomBytes(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.Read(data)
	return data
}

func TestBrokenDownloadIsResumed(t *testing.T) {
	b, data := newFaultyBucket(t, silenceMax), randomBytes(100_000)
	must(t, b.Put(t.Context(), "object", data))

	b.next(cutAfter(30_000, nil), cutAfter(0, nil), cutAfter(5, nil))
	b.expect(t, "object", data)
	if have, want := b.next(), []string{"", "bytes=30000-", "bytes=30000-", "bytes=30005-"}; !slices.Equal(have, want) {
		t.Errorf("asked for %q, want %q", have, want)
	}

	// A download that advances may break any number of times.
	b.next(slices.Repeat([]fault{cutAfter(1000, nil)}, 2*breaksMax)...)
	b.expect(t, "object", data)

	ignoresRange := func(w http.ResponseWriter, r *http.Request, bucket http.Handler) {
		r.Header.Del("Range")
		bucket.ServeHTTP(w, r)
	}
	b.next(cutAfter(30_000, nil), ignoresRange)
	b.expect(t, "object", data)

	// The halves of two versions are never joined.
	for _, size := range []int{100_000, 10} {
		other := randomBytes(size)
		b.next(cutAfter(30_000, func(*http.Request) { _ = b.Put(t.Context(), "object", other) }))
		b.expect(t, "object", other)
	}
}

func TestStalledDownloadIsResumed(t *testing.T) {
	data := randomBytes(100_000)
	b := newFaultyBucket(t, 500*time.Millisecond)
	must(t, b.Put(t.Context(), "object", data))
	b.next(cutAfter(30_000, func(r *http.Request) { <-r.Context().Done() }))
	b.expect(t, "object", data)
}

func TestBrokenListingsAndUploadsAreRepeated(t *testing.T) {
	b, data, ctx := newFaultyBucket(t, silenceMax), randomBytes(1<<20), t.Context()
	var cutUploads atomic.Int32
	cutRequest := func(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
		_, _ = io.CopyN(io.Discard, r.Body, 1000)
		cutUploads.Add(1)
		panic(http.ErrAbortHandler)
	}
	cutError := func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		cutAfter(10, nil)(w, r, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
		}))
	}
	b.next(cutRequest, cutError)
	must(t, b.Put(ctx, "folder/a", data))
	must(t, b.Put(ctx, "folder/b", data[:1]))
	if b.expect(t, "folder/a", data); cutUploads.Load() != 1 {
		t.Errorf("%d uploads were cut", cutUploads.Load())
	}

	b.next(cutAfter(200, nil), cutAfter(0, nil))
	if names, err := b.List(ctx, "folder"); err != nil || !slices.Equal(names, []string{"a", "b"}) {
		t.Errorf("%q %v", names, err)
	}
	b.next(cutAfter(200, nil))
	must(t, b.RemoveFolder(ctx, "folder"))
	if names, err := b.List(ctx, "folder"); err != nil || len(names) > 0 {
		t.Errorf("%q is left: %v", names, err)
	}
}

func TestRetryEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(failure error, attemptsWant int, want string) {
			t.Helper()
			attempts := 0
			err := retry(t.Context(), func() (int, error) { attempts++; return 5, failure })
			if attempts != attemptsWant || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%v: %d attempts, and then %v", failure, attempts, err)
			}
		}
		f(io.ErrUnexpectedEOF, breaksMax, "broke 10 times in a row")
		f(fs.ErrPermission, 1, "permission denied")
		f(&url.Error{Err: &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}}, 1, "--cacert or AWS_CA_BUNDLE")
	})
}

// Without a region, the first request of each operation asks for the region.
func TestFirstRequestIsRepeated(t *testing.T) {
	status := func(code int, body string) fault {
		return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { http.Error(w, body, code) }
	}
	faults := map[string]fault{
		"closed":    func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) },
		"cut":       cutAfter(10, nil),
		"gateway":   status(http.StatusBadGateway, "<html>"),
		"too many":  status(http.StatusTooManyRequests, ""),
		"slow down": status(http.StatusServiceUnavailable, "<Error><Code>SlowDown</Code></Error>"),
	}
	ctx, b := t.Context(), newFaultyBucket(t, silenceMax)
	for operation, do := range map[string]func(archive.Store) error{
		"Get":          func(s archive.Store) error { _, _, err := s.Get(ctx, "folder/a", 1); return err },
		"Put":          func(s archive.Store) error { return s.Put(ctx, "folder/b", []byte("b")) },
		"Swap":         func(s archive.Store) error { _, err := s.Swap(ctx, rand.Text(), []byte("c"), ""); return err },
		"List":         func(s archive.Store) error { _, err := s.List(ctx, "folder"); return err },
		"RemoveFolder": func(s archive.Store) error { return s.RemoveFolder(ctx, "folder") },
	} {
		first := func(faults ...fault) error {
			must(t, b.Put(ctx, "folder/a", []byte("a")))
			store, err := Open("s3://bucket/archive", Options{Endpoint: b.endpoint})
			must(t, err)
			b.next(faults...)
			return do(store)
		}
		for name, f := range faults {
			if err := first(f, f); err != nil {
				t.Errorf("%s, %s: %v", operation, name, err)
			}
		}
		err := first(status(http.StatusForbidden, "<Error><Code>InvalidAccessKeyId</Code></Error>"))
		if requests := len(b.next()); err == nil || requests != 1 {
			t.Errorf("%s with a wrong key: %d requests, and then %v", operation, requests, err)
		}
	}
}

func TestBucketOverItsQuotaIsFull(t *testing.T) {
	b := newFaultyBucket(t, silenceMax)
	for code, status := range map[string]int{"XMinioStorageFull": 507, "XMinioAdminBucketQuotaExceeded": 400, "QuotaExceeded": 403} {
		b.next(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
			http.Error(w, "<Error><Code>"+code+"</Code></Error>", status)
		})
		if _, err := b.Swap(t.Context(), "catalog", []byte("a"), ""); !errors.Is(err, archive.ErrFull) {
			t.Errorf("%s: %v", code, err)
		}
	}
}
