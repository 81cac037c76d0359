package shard

import "hyperkv/shard/object"

// bookmarks keep the members at which scans go on, since a cursor has no room for a text. A bookmark's cursor is an odd hash of its key and
// member, so that the cursor of another server finds the same member or none. A scan must be able to do without its bookmark. Owned by the turn.
type bookmarks map[bookmark]markedMember

type bookmark struct{ keyHash, cursor uint64 }

type markedMember struct {
	text  []byte
	scans int // that have stopped there
}

// With bookmarksMax, a random one makes way. A member of more than bookmarkBytesMax gets none.
const bookmarksMax, bookmarkBytesMax = 256, 1 << 10

// IsBookmark reports whether a cursor is one of AddBookmark.
func IsBookmark(cursor uint64) bool { return cursor&1 != 0 }

// AddBookmark returns a cursor of 32 bits for a member of the collection under a key.
func (c *Call) AddBookmark(key []byte, member object.Element) (cursor uint64) {
	if member.Len() > bookmarkBytesMax {
		return 1
	}
	s, b := c.bookmarkOf(key, 0)
	text := member.Append(nil)
	b.cursor = (Hash(text)^b.keyHash)>>32 | 1
	if s.bookmarks == nil {
		s.bookmarks = bookmarks{}
	}
	for other := range s.bookmarks {
		if len(s.bookmarks) < bookmarksMax {
			break
		}
		delete(s.bookmarks, other)
	}
	s.bookmarks[b] = markedMember{text, s.bookmarks[b].scans + 1}
	return b.cursor
}

// TakeBookmark returns the member of such a cursor, once for each time that it was added.
func (c *Call) TakeBookmark(key []byte, cursor uint64) (member []byte, found bool) {
	s, b := c.bookmarkOf(key, cursor)
	marked, found := s.bookmarks[b]
	if marked.scans > 1 {
		s.bookmarks[b] = markedMember{marked.text, marked.scans - 1}
	} else {
		delete(s.bookmarks, b)
	}
	return marked.text, found
}

func (c *Call) bookmarkOf(key []byte, cursor uint64) (*Shard, bookmark) {
	hash := Hash(key)
	return c.shardNear(key, hash), bookmark{hash + uint64(c.DB.Number), cursor}
}
