package storage

import (
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func TestAScriptThatOutgrowsTheDiskIsRolledBack(t *testing.T) {
	const script = `local v = string.rep('v', 100000); for i = 1, 400 do redis.pcall('SET', 'k' .. i, v) end`
	for undoLimit, keeps := range map[string]bool{"64mb": false, "1": true} {
		dir := systemtest.SmallDisk(t, "32m") + "/data"
		p := launch(t, "memory", dir, "--script-undo-limit", undoLimit)
		p.do("SET k1 old")
		reply := testkit.Ask(t, p.Conn, "EVAL", script, "0")
		keys := p.ask("DBSIZE")
		if !keeps {
			systemtest.Contains(t, reply, "MISCONF", noSpace, "undone")
			p.expect("GET k1", "old")
		}
		if keeps == (keys == "(integer) 1") || keys == "(integer) 400" {
			t.Errorf("undo limit %s: the script answers %s, and DBSIZE %s", undoLimit, reply, keys)
		}
		p.Kill()
		launch(t, "memory", dir).expect("DBSIZE", keys)
	}
}

// The deletions take more than the files of the AOF have left. Each is answered, and a restart agrees with the answers.
func TestDeletionsWithoutAReserveAreAnswered(t *testing.T) {
	const keys = 3000
	disk := systemtest.SmallDisk(t, "32m")
	key := func(i int) string { return strings.Repeat("k", 200) + strconv.Itoa(i) }
	p := launch(t, "memory", disk+"/data", "--worker-threads", "1")
	testkit.Load(t, p.Conn, keys, func(i int) []string { return []string{"SET", key(i), "v"} })
	p.Stop()
	free := takeAllRoom(t, disk)
	p = launch(t, "memory", disk+"/data", "--worker-threads", "1")
	left := keys
	for i := range keys {
		if reply := testkit.Ask(t, p.Conn, "DEL", key(i)); reply == "(integer) 1" {
			left--
		} else if !strings.Contains(reply, noSpace) {
			t.Fatal(reply)
		}
	}
	if left == 0 || left == keys {
		t.Errorf("%d keys are left", left)
	}
	p.Kill()
	free()
	launch(t, "memory", disk+"/data").expect("DBSIZE", "(integer) "+strconv.Itoa(left))
}
