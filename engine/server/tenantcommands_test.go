package server_test

import (
	"slices"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/internal/testkit"
)

// tenantCommands says of each command of the manual's tenant why it harms no neighbour, and which test shows that. Not listed are
// HELP, and the commands on the selected database that only read, or that have DenyOOM and so meet the quota.
var tenantCommands = []struct {
	why, commands string
	test          func(*testing.T)
}{
	{"the queue counts", "multi exec", TestTransactionsOfATenantShareItsAllowance},
	{"the names count", "watch subscribe ssubscribe psubscribe", TestWatchesAndSubscriptionsOfATenantAreBounded},
	{"what the connection keeps counts", `hello client|setname client|setinfo blmpop blpop brpop bzmpop bzpopmax bzpopmin wait waitaof`,
		TestConnectionsOfATenantThatHoldTooMuchAreClosed},
	{"the source counts", "eval evalsha script|load", TestATenantHasAShareOfTheScriptCache},
	{"its commands pass the gate", "fcall select move", TestDatabaseRules},
	{"tracked keys count", "client|tracking client|caching", TestATenantHasAShareOfTheTrackingTable},
	{"new names count", "rename renamenx smove xautoclaim", TestNewNamesKeepToTheQuota},
	{"pending entries count", "xreadgroup xclaim xnack", TestPendingEntriesKeepToTheQuota},
	{"definitions count, and aliases are few", "ft.create ft._createifnx ft.alter ft._alterifnx ft.aliasadd ft._aliasaddifnx ft.aliasupdate",
		TestDefinitionsOfIndexesKeepToTheQuota},
	{"the words count", "ft.synupdate ft.dictadd", TestSynonymsAndDictionariesKeepToTheQuota},
	{"only its own scripts", "script|kill function|kill", TestAConfinedUserEndsOnlyItsScripts},
	{"only its own libraries", "function|load function|restore function|delete function|flush function|list function|dump function|stats",
		TestATenantHasItsOwnLibraries},
	{"only what it has sent", "script|flush script|show", TestATenantFlushesOnlyItsScripts},
	{"only its own keys", "memory|stats memory|malloc-stats cluster|slot-stats", TestATenantSeesTheWholeServerOnlyByName},
	{"only its own channels", "publish spublish pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub",
		TestAConfinedUserSeesOnlyItsChannels},
	{"only its own jobs; tested in package bulkdel", "bulkdel|list bulkdel|status bulkdel|stop", nil},
	{"only its own database", "cluster|countkeysinslot cluster|getkeysinslot", TestDatabaseRules},
	{"frees memory", `del delex delifeq getdel hdel hgetdel hpersist lmpop lpop lrem ltrim persist rpop spersist spop srem unlink xack xackdel
		xdel xdelex xgroup|delconsumer xgroup|destroy xtrim zmpop zpopmax zpopmin zrem zremrangebylex zremrangebyrank zremrangebyscore
		discard unwatch unsubscribe punsubscribe sunsubscribe memory|purge json.arrpop json.arrtrim json.clear json.del json.forget json.toggle
		ft.aliasdel ft._aliasdelifx ft.del ft.dictdel ft.sugdel cf.del cf.compact`, nil},
	{"adds a fixed size to a key or member, once, which counts", `expire expireat getex hexpire hexpireat hgetex hpexpire hpexpireat pexpire
		pexpireat sexpire sexpireat spexpire spexpireat xcfgset xgroup|setid json.numincrby json.nummultby json.numpowby`, nil},
	{"only about its connection", `acl|whoami asking auth client|capa client|getname client|getredir client|id client|import-source client|info
		client|no-touch client|readlevel client|reply client|trackinginfo echo ping quit readonly readwrite reset script|debug`, nil},
	{"about the server as a whole", `acl|cat acl|genpass cluster|info cluster|keyslot cluster|links cluster|myid cluster|myshardid cluster|nodes
		cluster|shards cluster|slots cluster|status command command|count command|docs command|getkeys command|getkeysandflags command|info
		command|list lolwut memory|doctor script|exists time`, nil},
	{"needs a node's token", "cluster|proxy", nil},
}

func TestEveryCommandOfATenantIsAccountedFor(t *testing.T) {
	s, operator, _ := serveTenant(t)
	shop, listed := s.Accounts.Find("shop"), map[string]string{}
	for _, row := range tenantCommands {
		for name := range strings.FieldsSeq(row.commands) {
			listed[name] = row.why
		}
	}
	for _, name := range testkit.Must(t, operator, "COMMAND", "LIST").Elems {
		c := s.Table.Find(name.Text())
		isContainer := c.Run == nil && c.Session == nil && c.Script == nil && c.Start == nil
		arg := "1" // a key, a count, or its database
		if c.Is(engine.PubSub) {
			arg = "shop:*"
		}
		args := slices.Repeat([][]byte{[]byte(arg)}, max(c.Arity, -c.Arity))
		if isContainer || strings.HasSuffix(c.FullName(), "|help") || s.MayRunIn(shop, 1, c, args) != nil {
			continue
		}
		needsDatabase := s.MayRunIn(shop, 2, c, args) != nil
		meetsQuota := c.Is(engine.DenyOOM) && len(c.Keys) > 0
		if listed[c.FullName()] == "" && !(needsDatabase && (c.Is(engine.Read) || meetsQuota)) {
			t.Errorf("a tenant may run %s: say in tenantCommands what it holds, ends and shows", c.FullName())
		}
		delete(listed, c.FullName())
	}
	for name := range listed {
		t.Errorf("a tenant cannot run %s", name)
	}
}
