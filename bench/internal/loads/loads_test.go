package loads

import (
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
)

// withoutLoad says why a command that reads or writes data is not measured.
var withoutLoad = map[string]string{
	"it needs a cluster, a site or a second server": "CLUSTERSCAN, CLUSTER FLUSHSLOT, TRIMSLOTS, RESTORE-ASKING, MIGRATE, CRDT.CLEAR, CRDT.SET, CRDT.TYPE, CRDT.DIGEST, CRDT.DEBUG, LSPLICE, BF.ADDHASHES, BF.WRITE, CMS.WRITE",
	"it starts a job, which paces itself":           "BULKDEL MATCH, BULKDEL DRYRUN",
	"it deploys code":                               "FUNCTION LOAD, FUNCTION DELETE, FUNCTION FLUSH, FUNCTION RESTORE",
	"it changes the definition of an index": "FT.CREATE, FT.ALTER, FT.DROPINDEX, FT.DROP, FT.ALIASADD, FT.ALIASUPDATE, FT.ALIASDEL, " +
		"FT._CREATEIFNX, FT._ALTERIFNX, FT._DROPINDEXIFX, FT._DROPIFX, FT._ALIASADDIFNX, FT._ALIASDELIFX, FT.SYNUPDATE, FT.DICTADD, FT.DICTDEL",
	"it needs a number from an earlier reply": "FT.CURSOR, FT.CURSOR READ, FT.CURSOR DEL",
	"it is for debugging or amusement":        "PFDEBUG, OBJECT FREQ, LOLWUT",
}

func TestEveryCommandOnDataHasALoad(t *testing.T) {
	covered := map[string]bool{}
	for _, l := range All() {
		for _, command := range l.Commands {
			words := strings.Fields(command)
			covered[words[0]], covered[strings.Join(words[:min(2, len(words))], " ")] = true, true
		}
	}
	excused := map[string]bool{}
	for _, names := range withoutLoad {
		for name := range strings.SplitSeq(names, ", ") {
			excused[name] = true
		}
	}
	var check func(prefix string, commands []engine.Command)
	check = func(prefix string, commands []engine.Command) {
		for _, c := range commands {
			name := prefix + c.Name
			if c.Flags&(engine.Read|engine.Write) != 0 && covered[name] == excused[name] {
				t.Errorf("%s needs either a load or a reason in withoutLoad", name)
			}
			delete(excused, name)
			check(name+" ", c.Subcommands)
		}
	}
	for _, family := range embedded.Families() {
		check("", family.Commands)
	}
	for name := range excused {
		t.Errorf("withoutLoad names %s, which is no command", name)
	}
}

func TestNamesAreUnique(t *testing.T) {
	seen := map[string]bool{}
	for _, l := range All() {
		if seen[l.Name] {
			t.Error("two loads are called", l.Name)
		}
		seen[l.Name] = true
	}
}
