package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func refused(t *testing.T, want string, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %q", err, want)
	}
}

func newKey(t *testing.T) *Key {
	path := filepath.Join(t.TempDir(), "key")
	must(t, CreateKey(path))
	refused(t, "exists", CreateKey(path))
	key, err := ReadKey(path)
	must(t, err)
	return key
}

// add writes a chain with an entry for each text.
func add(ctx context.Context, store Store, key *Key, texts ...string) error {
	e, err := Edit(ctx, store, key, true)
	if err != nil {
		return err
	}
	err = e.Sweep(ctx)
	for i, text := range texts {
		if err != nil {
			break
		}
		w := e.Full(ctx, "a test", 1)
		if i > 0 {
			w = e.Increment(ctx)
		}
		w.Begin("part")
		if _, err = io.WriteString(w, text); err == nil {
			err = w.Commit(nil, nil)
		}
		w.Close()
	}
	return errors.Join(err, e.Close(ctx))
}

// all reads the parts of all chains.
func all(ctx context.Context, store Store, key *Key) (texts []string, err error) {
	a, err := Open(ctx, store, key)
	if err != nil {
		return nil, err
	}
	for i := range a.Chains {
		entries, err := a.Entries(ctx, &a.Chains[i])
		if err == nil {
			err = a.Read(ctx, entries, func(_ int, _ Part, content io.Reader) error {
				text, err := io.ReadAll(content)
				texts = append(texts, string(text))
				return err
			})
		}
		if err != nil {
			return nil, err
		}
	}
	return texts, a.CheckCopy(ctx)
}

func TestPartOfManyObjects(t *testing.T) {
	store, key := Folder(t.TempDir()), newKey(t)
	var text strings.Builder
	for i := 0; text.Len() < testkit.Size(objectsAtOnce+1, 1)*objectBytes+100; i++ {
		fmt.Fprint(&text, i, strings.Repeat(" ", 4000))
	}
	want := []string{text.String(), "", "last"}
	must(t, add(t.Context(), store, key, want...))
	if have, err := all(t.Context(), store, key); err != nil || !slices.Equal(have, want) {
		t.Errorf("%d parts, %v", len(have), err)
	}
}

// Any object that is changed, cut, extended, removed or replaced by another is noticed, with and without a key.
func TestTampering(t *testing.T) {
	for _, key := range []*Key{nil, newKey(t)} {
		store := Folder(t.TempDir())
		must(t, add(t.Context(), store, key, "a", "b"))
		older, err := os.ReadFile(store.path(catalogName))
		must(t, err)
		must(t, add(t.Context(), store, key, "c"))
		names, _ := filepath.Glob(store.path("chains/*/*"))
		if names = append(names, store.path(catalogName)); len(names) != 7 {
			t.Fatal(names)
		}
		for i, name := range names {
			right, err := os.ReadFile(name)
			must(t, err)
			other, err := os.ReadFile(names[(i+2)%len(names)])
			must(t, err)
			flipped := bytes.Clone(right)
			flipped[len(right)-5] ^= 1
			for how, wrong := range [][]byte{flipped, right[:len(right)-1], append(bytes.Clone(right), 1), {}, other, older, nil} {
				if must(t, os.WriteFile(name, wrong, 0o600)); wrong == nil {
					must(t, os.Remove(name))
				}
				if texts, err := all(t.Context(), store, key); err == nil {
					t.Errorf("%s, way %d: %q", name, how, texts)
				}
			}
			must(t, os.WriteFile(name, right, 0o600))
		}
		// Without its catalog nothing is swept, and the copy brings it back.
		must(t, os.Remove(store.path(catalogName)))
		refused(t, "has lost its catalog", add(t.Context(), store, key, "d"))
		must(t, os.Rename(store.path(catalogCopyName), store.path(catalogName)))
		if texts, err := all(t.Context(), store, key); err != nil || !slices.Equal(texts, []string{"a", "b", "c"}) {
			t.Errorf("%q %v", texts, err)
		}
	}
}

func TestKeys(t *testing.T) {
	plain, encrypted, key := Folder(t.TempDir()), Folder(t.TempDir()), newKey(t)
	must(t, add(t.Context(), plain, nil, "a"))
	must(t, add(t.Context(), encrypted, key, "a"))
	refused(t, "is not encrypted", add(t.Context(), plain, key, "b"))
	refused(t, "is encrypted:", add(t.Context(), encrypted, nil, "b"))
	refused(t, "another key", add(t.Context(), encrypted, newKey(t), "b"))
	// Who knows the public key can encrypt, and still cannot write a catalog.
	forged := Folder(t.TempDir())
	must(t, add(t.Context(), forged, &Key{identity: key.identity, recipient: key.recipient, mac: []byte("a guess")}, "a"))
	_, err := Open(t.Context(), forged, key)
	refused(t, "forged", err)
}

// An editor whose lease has run out changes nothing, and deletes nothing of the one that came after it.
func TestLostLease(t *testing.T) {
	ctx, store := t.Context(), Folder(t.TempDir())
	slow, err := Edit(ctx, store, nil, true)
	must(t, err)
	refused(t, "another backup writes", add(ctx, store, nil, "refused"))
	must(t, slow.Update(ctx, func(c *Catalog) { c.Lease.UntilMillis = 1 }))
	must(t, add(ctx, store, nil, "next"))
	refused(t, "gives way", slow.Full(ctx, "a test", 1).Commit(nil, nil))
	must(t, slow.Sweep(ctx))
	refused(t, "gives way", slow.Close(ctx))
	must(t, add(ctx, store, nil))
	if texts, err := all(ctx, store, nil); err != nil || !slices.Equal(texts, []string{"next"}) {
		t.Errorf("%q %v", texts, err)
	}
	if folders, _ := store.List(ctx, chainsFolder); len(folders) != 1 {
		t.Errorf("there are %q", folders)
	}
}

// unanswered carries out one of its writes, and says that it has failed.
type unanswered struct {
	Folder
	left atomic.Int64
}

func (u *unanswered) answer(err error) error {
	if u.left.Add(-1) == 0 {
		return errors.New("no answer")
	}
	return err
}

func (u *unanswered) Put(ctx context.Context, name string, data []byte) error {
	return u.answer(u.Folder.Put(ctx, name, data))
}

func (u *unanswered) Swap(ctx context.Context, name string, data []byte, version string) (string, error) {
	version, err := u.Folder.Swap(ctx, name, data, version)
	return version, u.answer(err)
}

func TestWriteWithoutAnswer(t *testing.T) {
	for write := int64(1); write <= 9; write++ {
		store := &unanswered{Folder: Folder(t.TempDir())}
		must(t, add(t.Context(), store, nil, "a"))
		store.left.Store(write)
		refused(t, "no answer", add(t.Context(), store, nil, "b", "c"))
		if texts, err := all(t.Context(), store, nil); err != nil || len(texts) == 0 || !strings.HasPrefix("abc", strings.Join(texts, "")) {
			t.Errorf("write %d: %q %v", write, texts, err)
		}
	}
}

// Whatever the chains are, each second of the time that is kept stays, and what a restore to its beginning needs.
func TestRetention(t *testing.T) {
	now, removed := time.UnixMilli(100_000), 0
	for range 2000 {
		var chains []Chain
		for i, from := 0, int64(0); i < 8; i++ {
			if from += rand.Int64N(20_000); rand.N(10) == 0 {
				from /= 2 // the clock
			}
			chains = append(chains, Chain{Number: i, Ranges: []Range{{from, from + rand.Int64N(2)*rand.Int64N(20_000)}}})
		}
		r := Retention{For: rand.N(time.Duration(80)) * time.Second, Last: rand.N(3)}
		expired := r.Expired(chains, now)
		removed += len(expired)
		begins := now.Add(-r.For).UnixMilli()
		old := func(c Chain) bool { return c.FromMillis() <= begins }
		hadOld := slices.ContainsFunc(chains, old)
		for _, c := range expired {
			if r == (Retention{}) || c.Number >= 8-max(r.Last, 1) || r.For > 0 && c.ToMillis() >= begins {
				t.Fatalf("%+v removes %+v", r, c)
			}
			chains = slices.DeleteFunc(chains, func(other Chain) bool { return other.Number == c.Number })
		}
		if r.For > 0 && hadOld && !slices.ContainsFunc(chains, old) || r.For == 0 && r.Last > 0 && len(chains) != r.Last {
			t.Fatalf("%+v leaves %+v", r, chains)
		}
	}
	if removed < 2000 {
		t.Errorf("only %d were removed", removed)
	}
}

func TestPartialBackupNeverEvictsAFullOne(t *testing.T) {
	now := time.Unix(100, 0)
	// A backup was made every 10 s up to now: F is full, P partial, and p a partial one of another dataset.
	f := func(backups string, r Retention, want string) {
		t.Helper()
		var chains []Chain
		for i, kind := range backups {
			millis := now.UnixMilli() - int64(len(backups)-1-i)*10_000
			c := Chain{Number: i, Ranges: []Range{{millis, millis}}}
			switch kind {
			case 'P':
				c.UnconfirmedSlots = "0-99"
			case 'p':
				c.MissingSlots, c.Dataset = "0-99", "other"
			}
			chains = append(chains, c)
		}
		left := []byte(backups)
		for _, c := range r.Expired(chains, now) {
			left[c.Number] = '-'
		}
		if string(left) != want {
			t.Errorf("%+v leaves %s of %s, want %s", r, left, backups, want)
		}
	}
	f("FFPPP", Retention{Last: 1}, "-F--P")
	f("FFFPPP", Retention{Last: 2, PruneProtected: true}, "-FF-PP")
	f("FFPPPP", Retention{For: 15 * time.Second}, "-F-PPP")
	f("FPPF", Retention{Last: 1}, "---F")
	f("FFpp", Retention{Last: 1}, "FF-p")
	f("PP", Retention{Last: 1}, "-P")
}
