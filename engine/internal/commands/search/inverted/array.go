package inverted

import (
	"unsafe"

	"hyperkv/shard/ds"
)

// An array grows and shrinks at its end without copying more than one page. Its user leaves the items beyond the end zero.
type array[T ~uint32 | ~uint64] struct {
	// pages have pageItems each, but for the first, which grows to that.
	pages [][]T
}

const pageItems = 16 << 10

func (a *array[T]) at(index uint32) *T { return &a.pages[index/pageItems][index%pageItems] }

// extend makes room for an item that is at most one beyond those with room.
func (a *array[T]) extend(index uint32) {
	switch {
	case len(a.pages) == 0:
		a.pages = append(a.pages, newPage[T](16))
	case index < pageItems && int(index) == len(a.pages[0]):
		grown := newPage[T](2 * int(index))
		copy(grown, a.pages[0])
		freePage(a.pages[0])
		a.pages[0] = grown
	case int(index) == len(a.pages)*pageItems:
		a.pages = append(a.pages, newPage[T](pageItems))
	}
}

// trim frees the pages beyond the one in which an end lies.
func (a *array[T]) trim(end uint32) { a.keep(int(end/pageItems) + 1) }

func (a *array[T]) close() { a.keep(0) }

func (a *array[T]) keep(pages int) {
	for ; len(a.pages) > pages; a.pages = a.pages[:len(a.pages)-1] {
		freePage(a.pages[len(a.pages)-1])
	}
}

func newPage[T ~uint32 | ~uint64](items int) []T {
	words := ds.NewWords(items * int(unsafe.Sizeof(T(0))) / 8)
	return unsafe.Slice((*T)(unsafe.Pointer(&words[0])), items)
}

func freePage[T ~uint32 | ~uint64](page []T) {
	ds.FreeWords(unsafe.Slice((*uint64)(unsafe.Pointer(&page[0])), len(page)*int(unsafe.Sizeof(T(0)))/8))
}
