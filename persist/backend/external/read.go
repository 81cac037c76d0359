package external

import (
	"math"
	"os"
	"slices"

	"hyperkv/persist/backend"
)

// An iteration asks for a few records first, because most want only the segments of one value, and for more each time.
const pageRecordsMin, pageRecordsMax = 8, 512

var lastKey = backend.Key{Number: math.MaxUint64, Segment: math.MaxUint32}

// successor returns the key behind k, and false if there is none.
func successor(k backend.Key) (backend.Key, bool) {
	if k.Segment == math.MaxUint32 {
		return backend.Key{Number: k.Number + 1}, k != lastKey
	}
	return backend.Key{Number: k.Number, Segment: k.Segment + 1}, true
}

// predecessor returns the key before k, which is not the first.
func predecessor(k backend.Key) backend.Key {
	if k.Segment == 0 {
		return backend.Key{Number: k.Number - 1, Segment: math.MaxUint32}
	}
	return backend.Key{Number: k.Number, Segment: k.Segment - 1}
}

// A view reads the store as the batch of an epoch leaves it. The store may show the changes of a batch that is not
// committed, so a read of a key that this batch changes waits for the batch. Safe for concurrent use.
type view struct {
	store *store
	epoch *epoch
}

func (s *store) newView() view { return view{s, s.epochs.pin()} }

func (v view) Close() { v.store.epochs.unpin(v.epoch) }

func (s *store) View() (backend.View, error) {
	return s.guard.View(func() (backend.View, error) { return s.newView(), nil })
}

func (s *store) Get(t backend.Table, k backend.Key, dst []byte) (record []byte, found bool, err error) {
	record = dst
	err = s.guard.Do(func() (err error) {
		v := s.newView()
		defer v.Close()
		record, found, err = v.Get(t, k, dst)
		return err
	})
	return record, found, err
}

func (s *store) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	return s.guard.Do(func() error {
		v := s.newView()
		defer v.Close()
		return v.Iterate(t, from, visit)
	})
}

// read runs a request on the store's connection. If the request is refused and the stamp cannot be read either, the store
// as a whole has failed, and an outage begins.
func (v view) read(ask func(*conn) error) error {
	c, err := v.store.connection()
	if err != nil {
		return err
	}
	if err = ask(c); isReply(err) {
		if _, _, failed := c.get([]byte(stampKey)); failed != nil {
			return c.end(failed)
		}
	}
	return err
}

// A fileImage is an image with the file that has its record.
type fileImage struct {
	image
	file *os.File
}

func (i fileImage) appendTo(dst []byte) ([]byte, error) {
	grown := slices.Grow(dst, int(i.length))[:len(dst)+int(i.length)]
	if _, err := i.file.ReadAt(grown[len(dst):], i.offset); err != nil {
		return dst, err
	}
	return grown, nil
}

// images returns what the view has in place of the store's records, from one key up to and with another.
func (v view) images(t backend.Table, first, last backend.Key) (images map[backend.Key]fileImage, err error) {
	for e := v.epoch.next.Load(); e != nil; e = e.next.Load() {
		set := e.images.Load()
		if set == nil {
			continue
		} else if set.lost != nil {
			return nil, set.lost
		}
		for _, i := range set.between(t, first, last) {
			if images == nil {
				images = map[backend.Key]fileImage{}
			}
			if _, older := images[i.key]; !older {
				images[i.key] = fileImage{i, set.file}
			}
		}
	}
	return images, nil
}

func (v view) Get(t backend.Table, k backend.Key, dst []byte) (_ []byte, found bool, err error) {
	if changed, is := v.epoch.firstChange(t, k); is && changed == k {
		<-v.epoch.done
	}
	var value []byte
	err = v.read(func(c *conn) (err error) {
		value, found, err = c.get(storeKey(t, k))
		return err
	})
	if err != nil {
		return dst, false, err
	}
	images, err := v.images(t, k, k)
	switch i, has := images[k]; {
	case err != nil || has && i.length < 0:
		return dst, false, err
	case has:
		dst, err = i.appendTo(dst)
		return dst, err == nil, err
	case dst == nil:
		return value, found, nil
	}
	return append(dst, value...), found, nil
}

func (v view) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	for limit, more := pageRecordsMin, true; more; limit = min(2*limit, pageRecordsMax) {
		last := lastKey
		if changed, is := v.epoch.firstChange(t, from); is && changed == from {
			<-v.epoch.done
		} else if is {
			last = predecessor(changed) // the visitor may want no more than that
		}
		var page []record
		err := v.read(func(c *conn) (err error) {
			page, err = c.scanTable(t, from, last, limit)
			return err
		})
		if err != nil {
			return err
		}
		if len(page) > 0 {
			last = page[len(page)-1].key
		}
		images, err := v.images(t, from, last)
		if err != nil {
			return err
		}
		if more, err = visitMerged(page, images, visit); !more {
			return err
		}
		from, more = successor(last)
	}
	return nil
}

// visitMerged visits the records of a page in order, with images in the place of those that have changed.
func visitMerged(page []record, images map[backend.Key]fileImage, visit func(backend.Key, []byte) bool) (more bool, err error) {
	if len(images) > 0 {
		page = slices.DeleteFunc(page, func(r record) bool { _, changed := images[r.key]; return changed })
		for k := range images {
			page = append(page, record{key: k})
		}
		slices.SortFunc(page, func(a, b record) int { return a.key.Compare(b.key) })
	}
	for _, r := range page {
		if i, changed := images[r.key]; changed && i.length < 0 {
			continue
		} else if changed {
			if r.value, err = i.appendTo(nil); err != nil {
				return false, err
			}
		}
		if !visit(r.key, r.value) {
			return false, nil
		}
	}
	return true, nil
}
