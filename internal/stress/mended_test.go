//go:build linux

package stress

import "testing"

// mendedStories show faults that must not return. The flag -mended plays them.
var mendedStories = []string{
	// Blocks that queue behind a snapshot.
	"seed=55837 setup=three-sites policy=allkeys-lru shards=8 disk=advised limits=short-patience apps=loader,queue value=10KB fill=100% events=full-disk@2:0-5",
	// Copies of large lists, while a snapshot is written and loaded.
	"seed=1 shards=8 apps=queue value=100KB collections=few fill=100% events=snapshot@0:4-4,slow-disk@0:3-9 then=restart",
	"seed=3 setup=cluster shards=8 apps=queue value=100KB collections=few fill=100% events=snapshot@0:4-4,kill@1:3-9 then=restart",
	// An AOF buffer as large as a value for each shard.
	"seed=6770171 shards=64 apps=sessions value=1MiB fill=100% events=snapshot@0:2-3",
}

func TestMendedStoriesCanBeRead(t *testing.T) {
	for _, text := range mendedStories {
		mustParse(t, text)
	}
}
