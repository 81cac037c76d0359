package archiving

import (
	"testing"

	"hyperkv/internal/testkit"
)

func TestRestoreOfASecondHasItsIndexes(t *testing.T) {
	s := newStory(t)
	s.start()
	s.do("HSET book title whale", "FT.CREATE early SCHEMA title TEXT")
	s.backup("backup 1: full")
	s.do("FT.ALIASADD books early")
	before := s.awaitNoted()
	s.do("FT.DROPINDEX early", "FT.CREATE late SCHEMA title TAG")
	s.backup("")

	_, c := s.restored("--at", before)
	testkit.Expect(t, c, "1) (integer) 1\n2) \"book\"", "FT.SEARCH", "books", "whale", "NOCONTENT")
	_, c = s.restored()
	testkit.Expect(t, c, `1) "late"`, "FT._LIST")
}
