package external

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/persist/backend"
)

// An epoch begins with a batch, and lasts until the next batch. The store has no snapshots, so views are made of
// before-images: while an older view is open, a batch first reads the records that it is going to change.
//
//	epoch 7 ──next──► epoch 8 ──next──► epoch 9
//	   ▲              images            images
//	 view
//
// A view sees the store as the batch of its own epoch leaves it. For each key that is the image in the first later epoch
// that has one, or else the record in the store. A reader asks the store first and the epochs afterwards: images are
// published before any change is sent, so no change escapes the reader. Safe for concurrent use.
type epoch struct {
	// changes are those of the batch, sorted, while the batch is under way. done is closed afterwards.
	changes atomic.Pointer[[]backend.Change]
	done    chan struct{}

	images atomic.Pointer[imageSet] // nil if no view has needed them, or no change was sent yet
	next   atomic.Pointer[epoch]
}

// An imageSet has the before-images of one batch. Immutable once published.
type imageSet struct {
	tables [backend.Tables][]image // sorted
	file   *os.File
	// lost says why the images could not be kept. Older views fail with it, and the batch goes ahead.
	lost error
}

// An image says where imageSet.file has a record.
type image struct {
	key    backend.Key
	offset int64
	length int32 // -1 if there was no record
}

const (
	// imagesMax bounds the memory of all images, at 32 bytes each. Beyond it the open views are given up.
	imagesMax = 4 << 20
	// imagesName is the file with the records of the images. Its name is removed as soon as it is open.
	imagesName = "external-images.tmp"
	// imageReaders read before-images side by side.
	imageReaders = 16
)

// epochs are those of a store, with the views that need them. Safe for concurrent use.
type epochs struct {
	dir    string
	latest atomic.Pointer[epoch]

	mu      sync.Mutex     // guards what follows, and is held while latest changes
	views   map[*epoch]int // how many are open
	writing bool           // a batch is under way, and owns file, fileBytes and count
	// file has the records of count images. The file is dropped whenever no view is open.
	file      *os.File
	fileBytes int64
	count     int
}

func (es *epochs) init(dir string) {
	es.dir, es.views = dir, map[*epoch]int{}
	es.latest.Store(new(epoch))
}

// pin returns the latest epoch, and has later batches keep their images until unpin.
func (es *epochs) pin() *epoch {
	es.mu.Lock()
	defer es.mu.Unlock()
	e := es.latest.Load()
	es.views[e]++
	return e
}

func (es *epochs) unpin(e *epoch) {
	es.mu.Lock()
	defer es.mu.Unlock()
	if es.views[e]--; es.views[e] == 0 {
		delete(es.views, e)
	}
	es.dropUnusedFile()
}

func (es *epochs) dropUnusedFile() {
	if len(es.views) == 0 && !es.writing {
		if es.file != nil {
			_ = es.file.Close() // nothing in it is needed
		}
		es.file, es.fileBytes, es.count = nil, 0, 0
	}
}

// begin starts the epoch of a batch, and end says that the batch has returned.
func (es *epochs) begin(changes []backend.Change) *epoch {
	e := &epoch{done: make(chan struct{})}
	e.changes.Store(&changes)
	es.mu.Lock()
	defer es.mu.Unlock()
	es.latest.Swap(e).next.Store(e)
	es.writing = true
	return e
}

func (es *epochs) end(e *epoch) {
	e.changes.Store(nil)
	close(e.done)
	es.mu.Lock()
	defer es.mu.Unlock()
	es.writing = false
	es.dropUnusedFile()
}

// hasViewBefore reports whether a view is open that is older than the latest epoch.
func (es *epochs) hasViewBefore(latest *epoch) bool {
	es.mu.Lock()
	defer es.mu.Unlock()
	return len(es.views) > 1 || len(es.views) == 1 && es.views[latest] == 0
}

// keepImages publishes the before-images of a batch, if an open view needs them. Only a failed read fails the batch.
func (es *epochs) keepImages(c *conn, e *epoch, changes []backend.Change) error {
	set := new(imageSet)
	for some := range slices.Chunk(changes, imageReaders) {
		if !es.hasViewBefore(e) {
			return nil
		}
		var reading sync.WaitGroup
		var values [imageReaders][]byte
		var found [imageReaders]bool
		var errs [imageReaders]error
		for i, change := range some {
			reading.Go(func() { values[i], found[i], errs[i] = c.get(storeKey(change.Table, change.Key)) })
		}
		reading.Wait()
		for i, change := range some {
			err := errs[i]
			if err != nil && !isReply(err) {
				return err
			} else if err == nil {
				err = es.add(set, change, values[i], found[i])
			}
			if err != nil { // a damaged record or a full disk must not keep the batch from deleting
				e.images.Store(&imageSet{lost: fmt.Errorf("the snapshot was given up, because the records that change meanwhile cannot be kept: %w", err)})
				return nil
			}
		}
	}
	e.images.Store(set)
	return nil
}

func (es *epochs) add(set *imageSet, change backend.Change, value []byte, found bool) (err error) {
	if es.count++; es.count > imagesMax {
		return fmt.Errorf("they are more than %d", imagesMax)
	}
	if es.file == nil {
		path := filepath.Join(es.dir, imagesName)
		if es.file, err = os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600); err != nil {
			return err
		}
		_ = os.Remove(path) // a file that stays is truncated the next time
	}
	kept := image{change.Key, es.fileBytes, -1}
	if found {
		if _, err := es.file.WriteAt(value, es.fileBytes); err != nil {
			return errors.Unwrap(err) // the file has no name to show
		}
		kept.length, es.fileBytes = int32(len(value)), es.fileBytes+int64(len(value))
	}
	set.file, set.tables[change.Table] = es.file, append(set.tables[change.Table], kept)
	return nil
}

// between returns the images from one key up to and with another.
func (set *imageSet) between(t backend.Table, first, last backend.Key) []image {
	compare := func(i image, k backend.Key) int { return i.key.Compare(k) }
	from, _ := slices.BinarySearchFunc(set.tables[t], first, compare)
	to, found := slices.BinarySearchFunc(set.tables[t], last, compare)
	if found {
		to++
	}
	return set.tables[t][from:to]
}

// firstChange returns the first key from first on that the batch of an epoch changes, if that batch is under way.
func (e *epoch) firstChange(t backend.Table, first backend.Key) (backend.Key, bool) {
	if changes := e.changes.Load(); changes != nil {
		at, _ := slices.BinarySearchFunc(*changes, backend.Change{Table: t, Key: first}, compareChanges)
		if at < len(*changes) && (*changes)[at].Table == t {
			return (*changes)[at].Key, true
		}
	}
	return backend.Key{}, false
}
