package knn

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc64"
	"io"
	"math"
)

// A saved graph has no vectors and no owners. It knows each node by the fingerprint of its encoded vector, so it fits whichever
// of those vectors an index has later, and a stale graph costs only time.
//
//	GraphMagic │ vectors 8 │ node │ node │ … │ 0 4 │ CRC-64 of all before 8
//	node: slot 4 │ fingerprint 8 │ highest level 1 │ for each level from 0: count 2 │ the slot of each link 4
//
// Numbers are little-endian, and the nodes are in the order of their slots. A link may name a slot that the file lacks.
const GraphMagic = "HKVHNSW1"

var (
	ErrNoGraph      = errors.New("the file is no saved graph")
	errDamagedGraph = errors.New("the saved graph is damaged")

	crcTable = crc64.MakeTable(crc64.ECMA)
)

func (x *Index) fingerprint(h *header) uint64 {
	return crc64.Update(uint64(math.Float32bits(h.scale)), crcTable, x.code(h))
}

// Linkings counts the vectors that builders have linked, which is the work that Save would preserve.
func (x *Index) Linkings() int64 { return x.linkings.Load() }

// SavedBytesMax is about the most that Save would write.
func (x *Index) SavedBytesMax() int64 { return int64(x.Len()) * int64(32+12*x.options.M) }

// Save writes the graph. Builders, writers and searches go on meanwhile.
func (x *Index) Save(w io.Writer) error {
	if !x.enter() {
		return ErrClosed
	}
	defer x.exit()
	buf, sum := binary.LittleEndian.AppendUint64([]byte(GraphMagic), uint64(x.Len()-x.Unlinked())), uint64(0)
	for from := Slot(1); from != 0; buf = buf[:0] {
		if buf, from = x.appendNodes(buf, from); from == 0 {
			buf = binary.LittleEndian.AppendUint32(buf, 0)
		}
		if sum = crc64.Update(sum, crcTable, buf); from == 0 {
			buf = binary.LittleEndian.AppendUint64(buf, sum)
		}
		if _, err := w.Write(buf); err != nil {
			return err
		}
	}
	return nil
}

// appendNodes appends some nodes from a slot on, and returns the slot at which to go on, or 0.
func (x *Index) appendNodes(buf []byte, from Slot) (_ []byte, next Slot) {
	x.building.Lock()
	defer x.building.Unlock()
	s := x.slots.next(from, linkedSlots)
	for work := 0; s != 0 && work < stepWork; s, work = x.slots.next(s+1, linkedSlots), work+1 {
		h := x.header(s)
		if h.role == roleDuplicate {
			continue
		}
		buf = append(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(buf, uint32(s)), x.fingerprint(h)), h.level)
		for level := range int(h.level) + 1 {
			links, countAt, n := x.links(h, level), len(buf), 0
			for buf = append(buf, 0, 0); n < len(links) && links[n].Load() != 0; n++ {
				buf = binary.LittleEndian.AppendUint32(buf, links[n].Load())
			}
			binary.LittleEndian.PutUint16(buf[countAt:], uint16(n))
		}
	}
	return buf, s
}

// SavedLen reads the start of a saved graph, and returns how many vectors the index had.
func SavedLen(r io.Reader) (int64, error) {
	var head [len(GraphMagic) + 8]byte
	if _, err := io.ReadFull(r, head[:]); err != nil || string(head[:len(GraphMagic)]) != GraphMagic {
		return 0, ErrNoGraph
	}
	return int64(binary.LittleEndian.Uint64(head[len(GraphMagic):]) & math.MaxUint32), nil
}

// A savedNode is one node of a file, with the links of each level.
type savedNode struct {
	slot        Slot
	fingerprint uint64
	links       [][]Slot
}

// A graphReader sums what it has read. After an error it returns zeros.
type graphReader struct {
	from *bufio.Reader
	buf  [2 * mMax * 4]byte
	sum  uint64
	err  error
}

func (r *graphReader) take(n int) []byte {
	if r.err == nil {
		_, r.err = io.ReadFull(r.from, r.buf[:n])
	}
	if r.err != nil {
		clear(r.buf[:n])
	}
	r.sum = crc64.Update(r.sum, crcTable, r.buf[:n])
	return r.buf[:n]
}

// readGraph visits the nodes of a file from its start, before the checksum is known. The node is borrowed.
func (x *Index) readGraph(file io.ReadSeeker, visit func(*savedNode) error) error {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	r, order := &graphReader{from: bufio.NewReaderSize(file, 64<<10)}, binary.LittleEndian
	if string(r.take(len(GraphMagic) + 8)[:len(GraphMagic)]) != GraphMagic {
		return ErrNoGraph
	}
	var levels [levelMax + 1][]Slot
	var node savedNode
	for s := Slot(order.Uint32(r.take(4))); s != 0; s = Slot(order.Uint32(r.take(4))) {
		fingerprint, top := order.Uint64(r.take(8)), int(r.take(1)[0])
		if s <= node.slot || top > levelMax {
			return errDamagedGraph
		}
		for level, most := 0, 2*x.options.M; level <= top; level, most = level+1, x.options.M {
			n := int(order.Uint16(r.take(2)))
			if levels[level] = levels[level][:0]; n > most {
				return errDamagedGraph
			}
			for links := r.take(4 * n); len(links) > 0; links = links[4:] {
				levels[level] = append(levels[level], Slot(order.Uint32(links)))
			}
		}
		node = savedNode{s, fingerprint, levels[:top+1]}
		if err := visit(&node); err != nil {
			return err
		}
	}
	if sum := r.sum; order.Uint64(r.take(8)) != sum || r.err != nil {
		return errors.Join(errDamagedGraph, r.err)
	}
	return nil
}
