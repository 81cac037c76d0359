package sketch

import (
	"encoding/binary"
	"math"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// bodyBytesMax bounds a value, also for a primary. A longer array could be written to a snapshot, but not read again.
const bodyBytesMax = rdb.TextBytesMax

const errTooLarge resp.Error = "ERR Insufficient memory: a filter or sketch holds at most 512 MiB"

// A value is a view of one filter or sketch, valid for one command. Owned by the shard's turn.
type value struct {
	home   object.Home
	id     object.Type
	header fields
	body   object.Blocks

	// canonical says that the value is to be saved in the same bytes wherever it has been, even if that takes a copy.
	canonical bool

	changing bool
	// observer is told of the members that change, as at a site. It is nil until observe, and as a rule afterwards.
	observer object.MemberObserver
	// announced has the members that the observer knows of.
	announced map[memberID]bool
	// additions is nil unless a site keeps a journal of what the command adds. The observer is then told nothing.
	additions *datatype.Additions
}

// fields are bytes with little-endian numbers at known offsets.
type fields []byte

func (f fields) uint16(at int) uint16   { return binary.LittleEndian.Uint16(f[at:]) }
func (f fields) uint32(at int) uint32   { return binary.LittleEndian.Uint32(f[at:]) }
func (f fields) uint64(at int) uint64   { return binary.LittleEndian.Uint64(f[at:]) }
func (f fields) float64(at int) float64 { return math.Float64frombits(f.uint64(at)) }

func (f fields) setUint16(at int, n uint16)   { binary.LittleEndian.PutUint16(f[at:], n) }
func (f fields) setUint32(at int, n uint32)   { binary.LittleEndian.PutUint32(f[at:], n) }
func (f fields) setUint64(at int, n uint64)   { binary.LittleEndian.PutUint64(f[at:], n) }
func (f fields) setFloat64(at int, x float64) { f.setUint64(at, math.Float64bits(x)) }

// headerAt is where the header begins in a root.
func headerAt(id object.Type) int { return id.Layout().Trees * object.TreeStateBytes }

// open makes v a view of the value at h.
func (v *value) open(h object.Home, id object.Type) {
	v.home, v.id, v.body, v.header = h, id, object.OpenBlocks(h, id, 0), h.Root()[headerAt(id):]
}

func valueOf(stored datatype.Value, id object.Type) (v value) {
	v.open(stored.Home, id)
	return v
}

// read opens the value of a key for reading. It returns missing if there is no such key.
func (v *value) read(c *shard.Call, key []byte, id object.Type, missing error) error {
	collection, err := c.DB.Open(key, id)
	return v.opened(collection, err, missing)
}

// edit is read for the command's first key, which is about to change.
func (v *value) edit(c *shard.Call, id object.Type, missing error) error {
	collection, err := c.DB.OpenForWrite(c.Key(), id)
	return v.opened(collection, err, missing)
}

func (v *value) opened(collection *shard.Collection, err, missing error) error {
	switch {
	case err != nil:
		return err
	case collection == nil:
		return missing
	}
	v.open(collection, collection.Type())
	return nil
}

// A blank is a new value: its header, and the length of its body, which is all zeros.
type blank struct {
	header    fields
	bodyBytes int
}

// create gives the command's first key a new value, unless its memory cannot be had.
func (v *value) create(c *shard.Call, id object.Type, b blank) error {
	if err := reserve(c, id, b.bodyBytes, b.bodyBytes); err != nil {
		return err
	}
	v.open(c.DB.Create(c.Key(), id, object.Raw, rootOf(id, b.header), 0), id)
	v.changing = true
	v.resizeBody(b.bodyBytes)
	return nil
}

func rootOf(id object.Type, header []byte) []byte {
	return append(make([]byte, headerAt(id), headerAt(id)+len(header)), header...)
}

// reserve precedes the growth of a body by addedBytes, to bodyBytes.
func reserve(c *shard.Call, id object.Type, bodyBytes, addedBytes int) error {
	if bodyBytes > bodyBytesMax {
		return errTooLarge
	}
	if err := c.ExchangeRefusal(c.Key(), partsOf(id, bodyBytes)); err != nil {
		return err
	}
	return c.ReserveGrowth(object.BlocksBytes(bodyBytes), object.BlocksBytes(addedBytes))
}

// boundedProduct multiplies sizes. The result is exact up to bodyBytesMax, and otherwise one more than that.
func boundedProduct(factors ...uint64) int {
	product := uint64(1)
	for _, factor := range factors {
		product = min(product*min(factor, bodyBytesMax+1), bodyBytesMax+1)
	}
	return int(product)
}

// change precedes every change of the value.
func (v *value) change() {
	if !v.changing {
		v.beginChange()
	}
}

func (v *value) beginChange() {
	v.changing = true
	v.observe(v.home.Change())
}

// observeAgain is change for a write that leaves the value of the command's first key as it is.
func (v *value) observeAgain(c *shard.Call) {
	if !v.changing && v.observer == nil && v.additions == nil {
		v.observe(c.ObserveAgain(c.Key()))
	}
}

// observe lets an observer, which may be nil, hear of the members that are written from now on.
func (v *value) observe(observer object.MemberObserver) {
	if v.header = v.home.Root()[headerAt(v.id):]; observer != nil && v.additions == nil {
		v.observer = observer
		// The first member is the whole value or its shape. Each write names it, so that the write outlives a removal elsewhere.
		observer.Member(&object.MemberChange{Fate: object.Changes, Member: object.ElementOf(v.appendShapeID(nil))})
	}
}

func (v *value) resizeBody(bytes int) {
	v.body.Resize(bytes)
	v.body.Save(v.home.Root())
}

func (v *value) resizeHeader(bytes int) {
	v.header = v.home.Resize(headerAt(v.id) + bytes)[headerAt(v.id):]
}

// isZero reports whether a range of the body has only zeros.
func (v *value) isZero(offset, length int) bool {
	for piece := range v.body.Pieces(offset, length) {
		for _, b := range piece {
			if b != 0 {
				return false
			}
		}
	}
	return true
}
