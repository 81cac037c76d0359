package merging

import (
	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/object"
)

// A siteKey is a key as the data types see it. It implements datatype.SiteKey.
type siteKey struct{ k *key }

func (s siteKey) Name() []byte                                    { return s.k.name }
func (s siteKey) Collection(t object.Type) (datatype.Value, bool) { return s.k.value(t) }
func (s siteKey) Room(n int) []byte                               { return s.k.room(n) }
func (s siteKey) Execute(command [][]byte, keyAt int)             { s.k.execute(command, keyAt) }
func (s siteKey) Positions() (object.ListView, int)               { return s.k.positionList() }
func (s siteKey) FindPosition(position []byte) (int, bool)        { return s.k.findPosition(position) }
func (s siteKey) PushPositions(front bool, positions [][]byte) {
	s.k.pushPositions(front, positions...)
}
func (s siteKey) TrimPositions(from, to int) { s.k.trimPositions(from, to) }
func (s siteKey) MaySplice() bool {
	return !s.k.engine.HadForeignReplica() && s.k.engine.CheckLevel(dotsLevel) == nil
}
func (s siteKey) SplicePositions(from, count int, positions [][]byte) {
	s.k.splicePositions(from, count, positions)
}
