package console_test

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestFiltersAndSketchesShowTheirParameters(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	for _, one := range []struct{ create, change, want string }{
		{"BF.RESERVE k 0.01 77", "BF.ADD k a", "Capacity=77 "},
		{"CF.RESERVE k 64", "CF.ADD k a", "Number of buckets=32 "},
		{"CMS.INITBYDIM k 9 2", "CMS.INCRBY k a 1", "width=9 depth=2 count=0 "},
		{"TOPK.RESERVE k 3", "TOPK.ADD k a", "decay=0.9 "},
		{"TDIGEST.CREATE k", "TDIGEST.ADD k 1", "Compression=100 "},
	} {
		testkit.Must(t, c, strings.Fields(one.create)...)
		key, shown := v.key("k", ""), ""
		for _, row := range key.Rows {
			shown += string(row[0].Data) + "=" + string(row[1].Data) + " "
		}
		equal(t, one.want+" is in "+shown, strings.Contains(shown, one.want), true)
		testkit.Must(t, c, strings.Fields(one.change)...)
		equal(t, "the version has changed after "+one.change, v.key("k", "").Version != key.Version, true)
		testkit.Must(t, c, "DEL", "k")
	}
}
