package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
)

// An Entry is what one backup has added to a chain: parts, whose bytes stand one behind the other
// in objects.
type Entry struct {
	Previous *Ref   `json:"previous,omitempty"` // nil for the full backup
	Parts    []Part `json:"parts"`
	Objects  []Ref  `json:"objects"`
	// About is what its user has to know of the parts.
	About json.RawMessage `json:"about"`
}

// A Part is a file, or a piece of one.
type Part struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
}

// Bytes is the length of all its parts.
func (e *Entry) Bytes() (n int64) {
	for _, p := range e.Parts {
		n += p.Bytes
	}
	return n
}

// A Ref names an object, and says what is stored of it.
type Ref struct {
	Name   string `json:"name"`
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
}

const (
	// objectBytes is how much of the parts is in one object. That is sent in one request, so that it
	// can be repeated and leaves nothing behind.
	objectBytes = 8 << 20
	// objectsAtOnce are under way, each in memory as it is and as it is stored.
	objectsAtOnce = 4
	entryBytesMax = 256 << 20
)

// get reads an object.
func (a *Archive) get(ctx context.Context, ref Ref, bytesMax int64) (plain []byte, err error) {
	if !fs.ValidPath(ref.Name) || !strings.HasPrefix(ref.Name, chainsFolder+"/") || ref.Bytes < 0 || ref.Bytes > 2*bytesMax {
		return nil, fmt.Errorf("an object %q of %d bytes is none of ours", ref.Name, ref.Bytes)
	}
	stored, _, err := a.store.Get(ctx, ref.Name, ref.Bytes+1)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s is missing", ref.Name)
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", ref.Name, err)
	case int64(len(stored)) < ref.Bytes:
		return nil, fmt.Errorf("%s is not what was written: it has %d bytes, and had %d", ref.Name, len(stored), ref.Bytes)
	case versionOf(stored) != ref.SHA256:
		return nil, fmt.Errorf("%s is not what was written: its checksum is wrong", ref.Name)
	}
	if plain, err = a.key.open(stored, bytesMax); err != nil {
		return nil, fmt.Errorf("%s: %w", ref.Name, err)
	}
	return plain, nil
}

// Entries are those of a chain, from the full backup on.
func (a *Archive) Entries(ctx context.Context, c *Chain) (entries []Entry, err error) {
	for ref := &c.Last; ref != nil; ref = entries[len(entries)-1].Previous {
		text, err := a.get(ctx, *ref, entryBytesMax)
		if err != nil {
			return nil, err
		}
		var e Entry
		if err := json.Unmarshal(text, &e); err != nil {
			return nil, fmt.Errorf("%s: %w", ref.Name, err)
		}
		entries = append(entries, e)
	}
	slices.Reverse(entries)
	return entries, nil
}

// Read shows the parts of entries in their order, with the index of the entry. Each byte has been
// checked before it is shown, and what visit leaves unread is checked too.
func (a *Archive) Read(ctx context.Context, entries []Entry, visit func(entry int, p Part, content io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	r := &objectReader{ctx: ctx, archive: a}
	defer func() {
		cancel()
		for _, coming := range r.coming {
			<-coming
		}
	}()
	for _, e := range entries {
		r.left = append(r.left, e.Objects...)
	}
	for i, e := range entries {
		for _, p := range e.Parts {
			content := &io.LimitedReader{R: r, N: p.Bytes}
			if err := visit(i, p, content); err != nil {
				return err
			}
			if _, err := io.Copy(io.Discard, content); err != nil {
				return err
			}
		}
	}
	return nil
}

// ReadPart returns one part of an entry, and fetches only the objects that hold it.
func (a *Archive) ReadPart(ctx context.Context, e *Entry, index int) (content []byte, err error) {
	offset := (&Entry{Parts: e.Parts[:index]}).Bytes()
	size := e.Parts[index].Bytes
	first, last := offset/objectBytes, (offset+size+objectBytes-1)/objectBytes
	if first < 0 || last < first || last > int64(len(e.Objects)) {
		return nil, errors.New("an entry has fewer bytes than it says")
	}
	needed := Entry{Parts: []Part{{Bytes: offset % objectBytes}, e.Parts[index]}, Objects: e.Objects[first:last]}
	err = a.Read(ctx, []Entry{needed}, func(_ int, _ Part, r io.Reader) (err error) {
		content, err = io.ReadAll(r) // the last part stays
		return err
	})
	return content, err
}

// An objectReader reads objects as one stream, and fetches ahead.
type objectReader struct {
	ctx     context.Context
	archive *Archive
	left    []Ref
	coming  []chan fetched
	now     bytes.Reader
	err     error
}

type fetched struct {
	plain []byte
	err   error
}

func (r *objectReader) Read(p []byte) (int, error) {
	for r.now.Len() == 0 && r.err == nil {
		for len(r.coming) < objectsAtOnce && len(r.left) > 0 {
			ref, coming := r.left[0], make(chan fetched, 1)
			r.left, r.coming = r.left[1:], append(r.coming, coming)
			go func() {
				plain, err := r.archive.get(r.ctx, ref, objectBytes)
				coming <- fetched{plain, err}
			}()
		}
		if len(r.coming) == 0 {
			return 0, errors.New("an entry has fewer bytes than it says")
		}
		next := <-r.coming[0]
		r.coming, r.err = r.coming[1:], next.err
		r.now.Reset(next.plain)
	}
	if r.err != nil {
		return 0, r.err
	}
	return r.now.Read(p)
}
