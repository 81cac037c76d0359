package hashes

import (
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// The portions of a paged hash that commands need.
var (
	length        = shard.Length(object.Hash)
	fieldsRead    = shard.MembersRead(object.Hash, 2)
	fieldsChanged = shard.MembersChanged(object.Hash, 2, 1)
	pairsChanged  = shard.MembersChanged(object.Hash, 2, 2)
	scanned       = shard.Scanned(object.Hash)
	drawn         = shard.Drawn(object.Hash)

	listRead           = listed((*object.Selector).Read, 1)
	listChanged        = listed(changeDeadlines, 1)
	listedPairsChanged = listed(changeDeadlines, 2)
)

// changeDeadlines is Change for fields that may get a deadline. The handler calls selectDeadline once it knows that.
func changeDeadlines(s *object.Selector, fields [][]byte, step int) {
	s.Change(fields, step)
	s.LatestDeadline()
}

// listed is the Portion of a command with "FIELDS numfields field ...". Options behind the fields are taken for fields too.
func listed(choose func(s *object.Selector, fields [][]byte, step int), step int) *shard.Portion {
	return &shard.Portion{Of: object.Hash, Select: func(s *object.Selector, args [][]byte) {
		for i := 2; i+2 < len(args); i++ {
			if isFields(args[i]) {
				choose(s, args[i+2:], step)
				return
			}
		}
	}}
}
