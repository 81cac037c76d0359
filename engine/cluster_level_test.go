package engine

import (
	"strings"
	"testing"

	"hyperkv/internal/topology"
)

// ACL rules need the highest level if they name a command of LevelRelease. So a new minor version has to move both, and the floor.
func TestLevelReleaseIsThisVersion(t *testing.T) {
	if minor := strings.TrimSuffix(topology.LevelRelease, "0"); !strings.HasPrefix(Version, minor) {
		t.Errorf("the version is %s, and topology.LevelRelease %s", Version, topology.LevelRelease)
	}
}
