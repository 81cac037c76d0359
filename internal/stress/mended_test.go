//go:build linux

package stress

import "testing"

// mendedStories show faults that must not return. The flag -mended plays them.
var mendedStories = []string{
	// The AOF of a burst that fell into a slow snapshot stayed.
	"seed=21693 setup=three-sites max_memory=320MiB persistence=save-on-stop shards=8 apps=bank,presence value=10B collections=few tags=hot " +
		"when=in-snapshot events=old-volume@1:3-9,firewall@0:5-6 then=churn",
	// A volume that was full at the start got no rewrite, however much was deleted.
	"seed=795872 max_memory=192MiB shards=8 disk=tight apps=orders value=1MiB fill=400% events=kill@3:5-9,upgrade@3:7-12 then=refill",
	// A snapshot held copies of all leaves in memory of the paged values.
	"seed=532460 max_memory=320MiB backend=lmdb policy=allkeys-lrm full=evict shards=8 apps=carts value=1MiB fill=400% when=in-snapshot events=snapshot@2:6-7",
	// A snapshot held any number of large values that were evicted, and CRDT.DIGEST one value from disk for each shard.
	"seed=532460 setup=two-sites max_memory=320MiB backend=lmdb policy=allkeys-lrm full=evict shards=8 apps=carts value=1MiB fill=400% " +
		"when=in-snapshot events=cut@2:0-7,stop@2:3-7 then=refill,restore",
	// A snapshot that could not spill held large values whole, and any number of old ones.
	"seed=135980 max_memory=320MiB policy=volatile-random shards=8 disk=tight apps=frequencies,blocklist value=1MiB tags=hot fill=100% " +
		"when=in-snapshot events=backup@3:2-4 then=restart",
	"seed=701929 persistence=neither disk=advised limits=tenant apps=queue value=10KB collections=few fill=400% " +
		"when=in-snapshot events=flush@2:7-12",
	"seed=318014 max_memory=320MiB backend=lmdb persistence=snapshots shards=64 disk=cold apps=deduplication,carts value=100KB collections=few tags=hot fill=400% " +
		"when=in-snapshot events=flush@2:0-3,slow-disk@2:2-2,stop@2:5-8 then=restart,export",
	// FT.ALTER during a start's build gave the memory of the index to writers.
	"seed=133707 max_memory=320MiB persistence=always shards=64 limits=few-connections apps=feed,articles collections=few tags=hot fill=400% " +
		"when=while-building events=backup@2:6-11,alter-index@2:3-6,kill@2:1-2 then=restart,refill",
	// CRDT.DIGEST blocked each shard while it read the disk.
	"seed=4 setup=two-sites backend=rocksdb shards=1 apps=loader value=100KB fill=400% when=at-limit events=snapshot@0:0-1",
	// A start held the longest AOF record of each shard.
	"seed=8 shards=64 apps=sessions value=1MiB fill=100% when=at-limit events=kill@0:0-1 then=restart",
	// A large collection was in memory several times while it was read from disk.
	"seed=9 backend=rocksdb apps=carts value=100KB collections=few fill=400% then=export",
	// A checkpoint copied a large filter twice.
	"seed=786195 max_memory=192MiB backend=rocksdb shards=1 disk=tight apps=autocomplete,blocklist value=100KB collections=few fill=40% " +
		"when=in-snapshot events=flush@0:0-6 then=restart",
	// Each pop loaded a small list whole.
	"seed=789637 setup=cluster backend=rocksdb shards=1 disk=advised limits=few-connections apps=queue,loader value=10KB fill=400% " +
		"events=loss@0:0-4,firewall@0:0-3,follow@0:8-12,cut@0:8-11 then=restore,restart",
	// A start took a second copy of a large filter.
	"seed=1 apps=blocklist fill=100% when=at-limit events=snapshot@0:0-1,stop@0:4-5",
	// A snapshot kept all of a flushed database in memory.
	"seed=2 max_memory=320MiB apps=loader value=10KB fill=400% when=in-snapshot events=flush@0:0-1",
	// An export dropped the TTLs of set members.
	"seed=3 setup=replica apps=table events=kill@0:2-3 then=restore,export",
	// Blocks that queue behind a snapshot.
	"seed=55837 setup=three-sites policy=allkeys-lru shards=8 disk=advised limits=short-patience apps=loader,queue value=10KB fill=100% events=full-disk@2:0-5",
	// Pops that make a snapshot copy lists faster than a goroutine spills them.
	"seed=55837 setup=three-sites shards=8 apps=queue value=10KB fill=100%",
	// Copies of large lists, while a snapshot is written and loaded.
	"seed=1 shards=8 apps=queue value=100KB collections=few fill=100% events=snapshot@0:4-4,slow-disk@0:3-9 then=restart",
	"seed=3 setup=cluster shards=8 apps=queue value=100KB collections=few fill=100% events=snapshot@0:4-4,kill@1:3-9 then=restart",
	// An AOF buffer as large as a value for each shard.
	"seed=6770171 shards=64 apps=sessions value=1MiB fill=100% events=snapshot@0:2-3",
	// A backend that takes the room of the next Raft snapshot.
	"seed=195700 setup=cluster backend=lmdb shards=8 disk=tight apps=queue,products value=100KB collections=few tags=hot fill=400% events=add-node@0:3-9,kill@0:7-10",
	// A large frame of another site that stays in memory.
	"seed=542716 setup=two-sites shards=1 apps=queue value=1MiB collections=few fill=400% events=empty-volume@0:7-10",
	// A frame as large as a partition on each link at once.
	"seed=403020 setup=two-sites policy=allkeys-lfu shards=64 apps=queue value=10KB fill=100% events=cut@2:4-8,add-site@0:3-6",
	// An AOF that fills the disk while no rewrite succeeds.
	"seed=833038 disk=advised apps=leaderboard value=10KB collections=many events=snapshot@0:7-12,full-disk@0:3-7",
	// The same under always, where the server exits, and the next start cannot open the AOF.
	"seed=932438 setup=three-sites policy=allkeys-lrm persistence=always shards=8 disk=advised apps=products value=10B events=loss@0:4-5 then=churn",
	// The memtable of a large batch, which glibc keeps.
	"seed=965059 setup=two-sites backend=rocksdb shards=8 apps=loader tags=hot fill=100% events=pause-link@2:0-4",
	// All values of a bucket in one slice of a snapshot.
	"seed=307950 policy=allkeys-random shards=8 apps=queue fill=100% events=kill@3:1-8",
	// Copies of large sets on their way to the node that takes a backup.
	"seed=36831 setup=cross-slot policy=allkeys-lru shards=8 apps=presence collections=few fill=100% events=flush@1:5-12 then=restore",
	// A Raft snapshot that reads large lists whole from disk.
	"seed=485335 setup=cross-slot backend=rocksdb shards=8 apps=queue value=1MiB collections=few fill=400% events=snapshot@0:9-9,snapshot@1:11-11",
	// An index that stops at a site's own limits, although each site has written up to them.
	"seed=769265 setup=two-sites shards=1 limits=tenant apps=products,carts tags=hot fill=100% events=old-volume@0:8-11 then=export",
	// The pages of LMDB's largest transaction, which stay in its pool.
	"seed=525241 setup=cluster-site backend=lmdb disk=tight apps=presence value=10KB collections=few tags=hot fill=400% events=reshard@0:4-5,drain@0:0-7,kill@0:0-4,transfer@0:7-10 then=restart",
	// The effects and changes of a merge of many small keys, and the names of those keys at the sender.
	"seed=381530 setup=three-sites policy=allkeys-random persistence=always shards=8 limits=tenant apps=articles value=10B tags=hot fill=100% events=old-volume@3:4-8,firewall@3:4-10",
	// The plan of such a merge, which stays in memory at followers.
	"seed=381530 setup=cluster-site shards=8 apps=articles value=10B tags=hot fill=100% events=cut@3:2-8",
	// What a restored site removed stayed if another site had edited it.
	"seed=6 setup=two-sites apps=products value=10KB fill=400% events=cut@0:0-9,old-volume@0:0-0",
	// A start without the site's settings, or on an export, made old data new.
	"seed=12 setup=two-sites apps=carts,products fill=40% events=forget-site@0:2-4,exported-volume@1:6-8",
	"seed=13 setup=two-sites apps=carts,products fill=40% events=mistype-site@0:2-4,standalone-volume@1:6-8",
	"seed=363401 setup=cluster-site backend=lmdb shards=1 disk=cold limits=few-connections apps=presence,carts collections=few fill=100% events=add-node@0:8-12,cut@0:8-12,pause@0:0-3,empty-volume@1:3-4",
	// The merges of two peers left a shard's keeper no time to free deleted collections.
	"seed=542558 setup=three-sites shards=1 disk=advised apps=leaderboard value=100B tags=hot fill=40% when=in-snapshot events=pause-link@1:3-9 then=restart,refill",
	// A site that was put back into site_peers wrote all its keys anew.
	"seed=11 setup=two-sites apps=carts,products fill=40% events=unpeer@0:1-9",
	// A site took a partition or a collection, or its backlog, at once.
	"seed=2 setup=two-sites apps=loader tags=hot fill=100% when=at-limit events=add-site@0:0-1",
	"seed=381530 setup=two-sites max_memory=320MiB shards=8 apps=articles value=10B tags=hot fill=100% events=cut@3:0-11",
	"seed=2 setup=two-sites apps=carts,orders value=10KB collections=few fill=100% when=at-limit events=add-site@0:0-1",
	"seed=3 setup=two-sites apps=carts,presence value=10B collections=few fill=100% events=cut@0:0-7,old-volume@1:8-9",
	// A merge into the middle of a list rewrote up to half of the list.
	"seed=2 setup=two-sites apps=queue value=10KB collections=few fill=100% events=cut@0:0-9",
	// Sites that were cut off took the sum of their writes.
	"seed=7 setup=two-sites apps=products value=10KB fill=400% events=cut@0:0-9",
	"seed=947506 setup=two-sites disk=tight apps=embeddings,orders value=10KB collections=many fill=400% when=while-building " +
		"events=full-disk@0:6-6,add-site@1:0-6,cut@0:3-5 then=refill",
	// A restored site that has made many new keys in one shard.
	"seed=381530 setup=two-sites shards=8 apps=articles value=10B tags=hot fill=100% events=old-volume@3:4-8",
	// A refusal inside the array of BF.INSERT, which is no acknowledgement.
	"seed=659909 setup=cross-slot shards=64 apps=sessions,deduplication value=100KB collections=few fill=400% events=firewall@2:1-1,stop@2:5-7 then=export,restart",
	// What the audit of each shard keeps between two walks.
	"seed=256853 setup=three-sites backend=lmdb shards=64 disk=cold apps=carts,publisher fill=40% events=pause-link@1:3-3,backup@3:4-10,stop@3:4-7 then=export",
	// The tombstones of a pass whose sender is lost.
	"seed=6288 setup=three-sites policy=allkeys-lrm shards=1 disk=advised apps=queue,publisher value=1MiB collections=few tags=hot fill=100% events=loss@0:7-10 then=refill",
	// Sites that were apart merged a large collection at once.
	"seed=754377 setup=two-sites policy=allkeys-arc limits=tenant apps=sessions,autocomplete value=100B collections=few fill=400% when=while-loading events=firewall@2:5-10,empty-volume@2:0-2,stop@2:6-11,unpeer@2:3-9",
	// A short frame with the removals of many values that are on disk.
	"seed=919530 setup=three-sites backend=lmdb shards=8 apps=queue value=1MiB collections=many tags=hot fill=400%",
	// The audit read a collection of few, but long members whole.
	"seed=915891 setup=two-sites max_memory=192MiB backend=lmdb shards=8 apps=queue value=1MiB collections=few fill=400%",
	// A site that had expired a key by an outdated deadline, and then wrote to it, removed its content at the others.
	"seed=1 setup=two-sites apps=leases,sessions fill=40% events=cut@1:2-9",
}

func TestMendedStoriesCanBeRead(t *testing.T) {
	for _, text := range mendedStories {
		mustParse(t, text)
	}
}
