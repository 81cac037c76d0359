package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
)

// A Writer writes an entry. It belongs to the goroutine of its Editor.
type Writer struct {
	ctx     context.Context
	editor  *Editor
	chain   Chain
	entry   Entry
	pending []byte
	going   []chan sent
	err     error
}

type sent struct {
	ref Ref
	err error
}

// Full begins a chain, of data as it was at a time. An editor begins one at most.
func (e *Editor) Full(ctx context.Context, source string, millis int64) *Writer {
	number := e.Catalog().Numbered + 1
	return &Writer{ctx: ctx, editor: e, chain: Chain{Number: number, Run: e.run, History: number, Source: source, Ranges: []Range{{millis, millis}}}}
}

// Increment adds to the last chain.
func (e *Editor) Increment(ctx context.Context) *Writer {
	chains := e.Catalog().Chains
	c := chains[len(chains)-1]
	return &Writer{ctx: ctx, editor: e, chain: c, entry: Entry{Previous: &c.Last}}
}

// Chain is what Commit will put into the catalog. The caller adds what it knows.
func (w *Writer) Chain() *Chain { return &w.chain }

// Begin begins the next part.
func (w *Writer) Begin(name string) { w.entry.Parts = append(w.entry.Parts, Part{Name: name}) }

// Write adds to the part.
func (w *Writer) Write(p []byte) (int, error) {
	w.entry.Parts[len(w.entry.Parts)-1].Bytes += int64(len(p))
	for rest := p; len(rest) > 0 && w.err == nil; {
		n := min(len(rest), objectBytes-len(w.pending))
		if w.pending, rest = append(w.pending, rest[:n]...), rest[n:]; len(w.pending) == objectBytes {
			w.await(objectsAtOnce - 1)
			w.going, w.pending = append(w.going, w.send(w.pending)), make([]byte, 0, objectBytes)
		}
	}
	if w.err != nil {
		return 0, w.err
	}
	return len(p), nil
}

// send stores an object in the background.
func (w *Writer) send(plain []byte) chan sent {
	e, done := w.editor, make(chan sent, 1)
	e.objects++
	name := fmt.Sprintf("%s/%09d-%06d", folderOf(w.chain.Run), e.run, e.objects)
	go func() {
		stored, err := e.archive.key.seal(plain)
		if err == nil {
			err = e.archive.store.Put(w.ctx, name, stored)
		}
		if err != nil {
			err = fmt.Errorf("write to %s: %w", e.archive.store, err)
		}
		done <- sent{Ref{name, int64(len(stored)), versionOf(stored)}, err}
	}()
	return done
}

// await returns when no more than so many objects are under way.
func (w *Writer) await(most int) {
	for ; len(w.going) > most; w.going = w.going[1:] {
		s := <-w.going[0]
		w.entry.Objects, w.chain.Bytes = append(w.entry.Objects, s.ref), w.chain.Bytes+s.ref.Bytes
		if w.err == nil {
			w.err = s.err
		}
	}
}

// Close waits for what is under way. Without Commit nothing of it counts.
func (w *Writer) Close() {
	if w.await(0); errors.Is(w.err, ErrFull) {
		w.discard()
	}
}

// Commit makes the entry a part of the archive, with its About and the catalog's Resume, which may
// be nil. An increment without parts only changes the catalog.
func (w *Writer) Commit(about, resume any) (err error) {
	if len(w.pending) > 0 {
		w.going, w.pending = append(w.going, w.send(w.pending)), nil
	}
	if w.await(0); w.err != nil {
		return w.err
	}
	full := w.entry.Previous == nil
	if full || len(w.entry.Parts) > 0 {
		if err := w.sendEntry(about); err != nil {
			return err
		}
	}
	var next json.RawMessage
	if resume != nil {
		if next, err = json.Marshal(resume); err != nil {
			return err
		}
	}
	return w.editor.Update(w.ctx, func(c *Catalog) {
		if c.Resume = next; full {
			c.Chains, c.Numbered = append(c.Chains, w.chain), w.chain.Number
		} else {
			c.Chains[len(c.Chains)-1] = w.chain
		}
	})
}

func (w *Writer) sendEntry(about any) (err error) {
	if w.entry.About, err = json.Marshal(about); err != nil {
		return err
	}
	text, err := json.Marshal(w.entry)
	if err != nil {
		return err
	}
	if len(text) > entryBytesMax {
		return fmt.Errorf("the list of what was copied has %d bytes, and may have %d", len(text), entryBytesMax)
	}
	s := <-w.send(text)
	if w.entry.Previous != nil {
		w.chain.Increments++
	} else {
		w.chain.First = s.ref
	}
	w.chain.Last, w.chain.Bytes = s.ref, w.chain.Bytes+s.ref.Bytes
	w.err = s.err
	return s.err
}
