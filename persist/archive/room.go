package archive

import (
	"context"
	"errors"
	"os"
)

// swapMakingRoom replaces the stored catalog by the encoding of next. Nothing is deleted before the catalog says so, and a
// full store has no room for a new catalog. So this deletes more and more until the catalog fits:
//
//  1. The objects of backups that were never completed, or whose removal was interrupted.
//  2. If next removes chains, the copy of the catalog. Close writes the copy anew.
//  3. The objects of those chains. If the editor is killed then, the catalog names them until they are pruned again.
//
// The caller holds mu.
func (e *Editor) swapMakingRoom(ctx context.Context, next *Catalog, stored []byte) (version string, err error) {
	a := e.archive
	version, err = a.store.Swap(ctx, catalogName, stored, e.version)
	if !errors.Is(err, ErrFull) {
		return version, err
	}
	steps := []func() error{func() error { return e.sweepExcept(ctx, a.Chains) }}
	if len(next.Chains) < len(a.Chains) {
		steps = append(steps, a.removeCopy, func() error { return e.sweepExcept(ctx, next.Chains) })
	}
	for i := 0; i < len(steps) && errors.Is(err, ErrFull); i++ {
		// A store may say that it is full before it compares versions, and another catalog may have other chains.
		if _, there, failed := a.store.Get(ctx, catalogName, catalogBytesMax); failed != nil {
			return "", err
		} else if there != e.version {
			return "", ErrChanged
		}
		if failed := steps[i](); failed != nil {
			return "", errors.Join(err, failed)
		}
		version, err = a.store.Swap(ctx, catalogName, stored, e.version)
	}
	return version, err
}

// removeCopy removes the copy of the catalog from a Folder. Other stores cannot remove a single object.
func (a *Archive) removeCopy() error {
	if f, is := a.store.(Folder); is {
		_ = os.Remove(f.path(catalogCopyName)) // there may be none
		_ = os.Remove(f.path(catalogCopyName) + ".tmp")
	}
	return nil
}

// discard removes the objects of an entry that has not fitted and that no catalog names. Otherwise the store would stay
// full, and the editor could not even give its lease back.
func (w *Writer) discard() {
	store := w.editor.archive.store
	if w.entry.Previous == nil {
		_ = store.RemoveFolder(w.ctx, folderOf(w.chain.Run)) // or else the next editor sweeps it
	} else if f, is := store.(Folder); is {
		for _, ref := range w.entry.Objects {
			_ = os.Remove(f.path(ref.Name)) // or else it goes with its chain
		}
	}
}
