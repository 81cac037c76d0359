package knn

import (
	"errors"
	"iter"
	"math/bits"
	"os"
	"sync/atomic"
	"unsafe"
)

const (
	// pagesPerSize is how many pages have one size before the size doubles. A growing slab has mapped at most an eighth more
	// than it uses, and the unused part is not resident.
	pagesPerSize = 8
	pagesMax     = 29 * pagesPerSize // enough for all numbers of 32 bits

	firstPageBytesMin = 4 << 10
)

var errFull = errors.New("the vector index is full")

// A slab hands out numbered cells of one size, in pages that never move. A number is read like a float:
//
//	0…0 1 ppp oooooo    the position of the leading 1 and ppp select the page; the rest is the cell within the page
//
// Numbers begin with the first page that is worth mapping, so 0 can stand for no cell. Cells are taken from the lowest page
// that has one, which lets the high pages of a shrinking slab run empty.
//
// Any goroutine may read a cell that it knows to be in use. The slab's owner serializes alloc, free and the detaching of pages.
type slab struct {
	cellBytes int
	firstPage int
	pages     [pagesMax]atomic.Pointer[page]
	endPage   atomic.Int32 // no page from here on was ever mapped
	mapped    atomic.Int64 // bytes

	roomFrom int // the pages before this one are full
	used     int // cells
}

type page struct {
	memory []byte
	first  uint32 // the number of the first cell
	cells  uint32

	used     uint32
	touched  uint32 // the cells from here on were never used
	freeList uint32 // chained through the first four bytes of each cell

	// An Index keeps two bits for each slot outside the slot, so that a scan never touches a slot that may be reused.
	present       []atomic.Uint64 // published, and not yet retired
	unlinked      []atomic.Uint64 // present, and not yet in the graph
	unlinkedCount atomic.Int32
}

func (s *slab) init(cellBytes int) {
	s.cellBytes = cellBytes
	for size := cellBytes; size < firstPageBytesMin; size *= 2 {
		s.firstPage += pagesPerSize
	}
	s.roomFrom = s.firstPage
}

// locate takes a number of at least pagesPerSize.
func locate(number uint32) (pageIndex int, offset uint32) {
	shift := uint(bits.Len32(number)-4) & 31
	return int(shift)*pagesPerSize + int(number>>shift%pagesPerSize), number & (1<<shift - 1)
}

func (s *slab) at(number uint32) unsafe.Pointer {
	i, offset := locate(number)
	return unsafe.Add(unsafe.Pointer(unsafe.SliceData(s.pages[i].Load().memory)), int(offset)*s.cellBytes)
}

// pageOf returns nil if no page has that number.
func (s *slab) pageOf(number uint32) (p *page, offset uint32) {
	if number < pagesPerSize {
		return nil, 0
	}
	i, offset := locate(number)
	return s.pages[i].Load(), offset
}

// pagesFrom yields the mapped pages in order, from the one that would have that number.
func (s *slab) pagesFrom(number uint32) iter.Seq[*page] {
	return func(yield func(*page) bool) {
		for i, _ := locate(max(number, pagesPerSize)); i < int(s.endPage.Load()); i++ {
			if p := s.pages[i].Load(); p != nil && !yield(p) {
				return
			}
		}
	}
}

// alloc returns a cell with arbitrary content.
func (s *slab) alloc() (number uint32, err error) {
	for ; s.roomFrom < pagesMax-1; s.roomFrom++ { // without the last page, the number after a cell's cannot overflow
		p := s.pages[s.roomFrom].Load()
		if p == nil {
			if p, err = s.mapPage(s.roomFrom); err != nil {
				return 0, err
			}
		}
		switch {
		case p.freeList != 0:
			number, p.freeList = p.freeList, *(*uint32)(s.at(p.freeList))
		case p.touched < p.cells:
			number = p.first + p.touched
			p.touched++
		default:
			continue
		}
		p.used++
		s.used++
		return number, nil
	}
	return 0, errFull
}

func (s *slab) mapPage(i int) (*page, error) {
	cells := 1 << (i / pagesPerSize)
	memory, err := mapMemory(roundUp(cells*s.cellBytes, os.Getpagesize()))
	if err != nil {
		return nil, err
	}
	words := (cells + 63) / 64
	p := &page{
		memory: memory, first: uint32((pagesPerSize + i%pagesPerSize) * cells), cells: uint32(cells),
		present: make([]atomic.Uint64, words), unlinked: make([]atomic.Uint64, words),
	}
	s.pages[i].Store(p)
	s.endPage.Store(max(s.endPage.Load(), int32(i+1)))
	s.mapped.Add(int64(len(memory)))
	return p, nil
}

func (s *slab) free(number uint32) {
	i, _ := locate(number)
	p := s.pages[i].Load()
	*(*uint32)(s.at(number)), p.freeList = p.freeList, number
	p.used--
	s.used--
	s.roomFrom = min(s.roomFrom, i)
}

// detachSpare takes the highest empty page out of the slab, for the caller to unmap, or returns nil. It leaves a reserve,
// so that an index of steady size does not map and unmap all the time.
func (s *slab) detachSpare() []byte {
	for i := int(s.endPage.Load()) - 1; i >= s.firstPage; i-- {
		if p := s.pages[i].Load(); p != nil && p.used == 0 {
			if s.mapped.Load()-int64(len(p.memory)) < int64(s.used)*int64(s.cellBytes)*5/4 {
				return nil
			}
			return s.detach(i)
		}
	}
	return nil
}

func (s *slab) detach(i int) []byte {
	memory := s.pages[i].Swap(nil).memory
	s.mapped.Add(-int64(len(memory)))
	s.roomFrom = min(s.roomFrom, i)
	return memory
}

func (s *slab) unmapAll() {
	for i := range s.pages {
		if s.pages[i].Load() != nil {
			unmapMemory(s.detach(i))
		}
	}
}

// A selection picks slots of a page by their bits.
type selection uint8

const (
	allSlots selection = iota
	unlinkedSlots
	linkedSlots // in a FLAT index, all
)

// next returns the first selected slot with at least that number, or 0.
func (s *slab) next(from Slot, which selection) Slot {
	for p := range s.pagesFrom(uint32(from)) {
		if which == unlinkedSlots && p.unlinkedCount.Load() == 0 {
			continue
		}
		offset := max(uint32(from), p.first) - p.first
		mask := ^uint64(0) << (offset % 64)
		for i := int(offset / 64); i < len(p.present); i++ {
			word := p.present[i].Load() & mask // before the other bit, which Add sets first
			switch which {
			case unlinkedSlots:
				word &= p.unlinked[i].Load()
			case linkedSlots:
				word &^= p.unlinked[i].Load()
			}
			if word != 0 {
				return Slot(p.first) + Slot(i*64+bits.TrailingZeros64(word))
			}
			mask = ^uint64(0)
		}
	}
	return 0
}

func hasBit(words []atomic.Uint64, i uint32) bool { return words[i/64].Load()&(1<<(i%64)) != 0 }
func setBit(words []atomic.Uint64, i uint32)      { words[i/64].Or(1 << (i % 64)) }
func clearBit(words []atomic.Uint64, i uint32)    { words[i/64].And(^(1 << (i % 64))) }
