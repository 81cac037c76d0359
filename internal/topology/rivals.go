package topology

import "strings"

// RivalsLine describes the Rivals.
func (s *Status) RivalsLine() string {
	return "another cluster of the same name runs at " + strings.Join(s.Rivals, ", ") + ", and takes writes that this one never sees"
}

// RivalsRemedy says what to do about Rivals.
const RivalsRemedy = "decide which cluster stays, and export the keys of the other. Then start each of its nodes with an empty data_dir, " +
	"and with cluster_join naming the cluster that stays"
