package storage

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
)

const (
	// Each of the keys h, s and z has so many members, in about 1,000 leaves.
	keyedMembers = 10_000
	roomyLimit   = "max_memory=256mb"
)

func member(n int) string { return fmt.Sprintf("%05d-of-a-large-collection", n) }

// fillKeyed makes a hash, a set and a sorted set, whose names end in a suffix.
func (c client) fillKeyed(suffix string) {
	const batch = 500
	testkit.Load(c.t, c.Conn, 3*keyedMembers/batch, func(i int) []string {
		command := [][]string{{"HSET", "h" + suffix}, {"SADD", "s" + suffix}, {"ZADD", "z" + suffix}}[i%3]
		for n := i / 3 * batch; n < (i/3+1)*batch; n++ {
			command = append(command, [][]string{{member(n), fmt.Sprint(n)}, {member(n)}, {fmt.Sprint(n), member(n)}}[i%3]...)
		}
		return command
	})
}

// startKeyed starts a server that has the keys of fillKeyed, and one without a backend that has the same.
func startKeyed(t *testing.T, settings ...string) (paged, plain inside, disk *backendtest.Memory) {
	t.Parallel()
	disk, name := pretend()
	paged = start(t, name, append([]string{"data_dir=" + quickDir(t), "appendonly=no", roomyLimit}, settings...)...)
	plain = start(t, "memory", "appendonly=no")
	paged.fillKeyed("")
	plain.fillKeyed("")
	return paged, plain, disk
}

// pageKeyed leaves only the nodes of those keys in memory.
func (c client) pageKeyed() { c.do("DEBUG DEMOTE", "HLEN h", "SCARD s", "ZCARD z") }

// withMembers puts members in the place of A, B and C, and in that of NEW and OTHER names that fillKeyed has not used. A draw
// may answer any of them.
var withMembers = strings.NewReplacer(" A ", " "+member(1234)+" ", " B ", " "+member(5678)+" ", " C ", " "+member(9012)+" ",
	" NEW ", " "+member(keyedMembers)+" ", " OTHER ", " "+member(keyedMembers+1)+" ")

func keyedCommands(list string) (commands []string) {
	for command := range strings.SplitSeq(list, ";") {
		commands = append(commands, withMembers.Replace(withMembers.Replace(command+" ")))
	}
	return commands
}

var (
	portionCommands = keyedCommands(`HGET h A;HMGET h A B none;HEXISTS h B;HSTRLEN h C;HLEN h;HSET h A 1 NEW 2;HMSET h B 1;HSETNX h OTHER 1;HINCRBY h C 2;` +
		`HINCRBYFLOAT h C 0.5;HSCAN h 2000000000 COUNT 20 NOVALUES;HEXPIRE h 99999 FIELDS 1 A;HPEXPIRE h 99999999 FIELDS 1 A;HEXPIREAT h 9999999999 FIELDS 1 A;` +
		`HPEXPIREAT h 9999999999000 NX FIELDS 2 A B;HEXPIRETIME h FIELDS 1 A;HPEXPIRETIME h FIELDS 1 B;HPERSIST h FIELDS 1 A;HTTL h FIELDS 1 A;HPTTL h FIELDS 1 A;` +
		`HGETEX h PERSIST FIELDS 1 B;HSETEX h FIELDS 1 C 3;HGETDEL h FIELDS 1 B;HDEL h A C;` +
		`SISMEMBER s A;SMISMEMBER s B none;SCARD s;SADD s NEW A;SREM s B none;SMOVE s small C;SSCAN s 3000000000;` +
		`SEXPIRE s 99999 MEMBERS 1 A;SPEXPIRE s 99999999 MEMBERS 1 A;SEXPIREAT s 9999999999 MEMBERS 1 A;SPEXPIREAT s 9999999999000 MEMBERS 1 A;SEXPIRETIME s MEMBERS 1 A;` +
		`SPEXPIRETIME s MEMBERS 1 A;SPERSIST s MEMBERS 1 A;STTL s MEMBERS 1 A;SPTTL s MEMBERS 1 A;SADDEX s MEMBERS 1 B;` +
		`ZSCORE z A;ZMSCORE z B none;ZCARD z;ZRANK z C WITHSCORE;ZREVRANK z A;ZADD z GT CH 7000.5 A 4.5 NEW;ZINCRBY z -3000 B;ZREM z C;ZCOUNT z 100 9000;` +
		`ZRANGE z 5000 5019 WITHSCORES;ZREVRANGE z 100 119;ZRANGEBYSCORE z 3000 +inf LIMIT 5 10;ZREVRANGEBYSCORE z 8000 7990;ZLEXCOUNT z - +;` +
		`ZRANGEBYLEX z - + LIMIT 4000 5;ZREVRANGEBYLEX z + - LIMIT 4000 5;ZPOPMIN z;ZPOPMAX z 3;ZMPOP 2 none z MAX COUNT 2;BZPOPMIN z 1;BZPOPMAX none z 1;` +
		`BZMPOP 1 1 z MIN;ZREMRANGEBYRANK z 2000 2003;ZREMRANGEBYSCORE z 6000 6003;ZREMRANGEBYLEX z + +`)
	drawingCommands = keyedCommands(`HRANDFIELD h;HRANDFIELD h -5 WITHVALUES;SRANDMEMBER s;SRANDMEMBER s 5;ZRANDMEMBER z 5;SPOP s;SPOP s 5`)
	wholeCommands   = keyedCommands(`HGETALL h;HKEYS h;HSCAN h 0 COUNT 9000;SMEMBERS s;SINTERCARD 2 s s;SUNIONSTORE union s;SORT s ALPHA LIMIT 0 3;ZRANGE z 0 -1;` +
		`ZSCAN z 0;ZUNIONSTORE sum 2 z s;ZPOPMIN z 1000;ZREMRANGEBYSCORE z 2000 4000;DUMP z;COPY h copy;OBJECT ENCODING h;` +
		`EVAL "return redis.call('HVALS', KEYS[1])" 1 h;RENAME h renamed`)
)

func wantSameReply(t *testing.T, got, want client, command string) {
	t.Helper()
	if got, want := got.ask(command), want.ask(command); got != want {
		t.Errorf("%s: %.300s\nwant %.300s", command, got, want)
	}
}

func TestCommandsReadFewLeaves(t *testing.T) {
	s, plain, disk := startKeyed(t)
	var reads atomic.Int64
	disk.BeforeRead(func(backend.Table, backend.Key) { reads.Add(1) })
	tried := map[string]bool{}
	try := func(command string, run func()) (waited int64) {
		s.pageKeyed()
		reads.Store(0)
		tried[words(command)[0]], waited = true, s.fact(blocking)
		if loaded := s.during(loads, run); reads.Load() > 20 || loaded > 0 {
			t.Errorf("%s: %d reads, %d values loaded", command, reads.Load(), loaded)
		}
		return s.fact(blocking) - waited
	}
	for _, command := range portionCommands {
		if n := try(command, func() { wantSameReply(t, s.client, plain.client, command) }); n > 0 {
			t.Errorf("%s: the shard has waited for %d reads", command, n)
		}
	}
	wantSameReply(t, s.client, plain.client, "DEBUG DIGEST")
	for _, command := range drawingCommands {
		try(command, func() { s.expect(command, "of-a-large-collection") })
	}
	for _, c := range s.server.Engine().Table.Commands() {
		if c.Portion != nil && c.Portion.Select != nil && !tried[c.Name] {
			t.Errorf("%s has a Portion, and no line in portionCommands", c.Name)
		}
	}
}

// A script that declares no key selects its leaves under the turn, as SPOP always does. Some are the first of their tree, and
// many lie beside one that is resident, which in a queue would be the sign of a consumer.
func TestSelectedLeavesAreNotReadAhead(t *testing.T) {
	s, _, disk := startKeyed(t)
	for _, call := range []string{`'HGET', 'h', m`, `'HDEL', 'h', m`, `'SISMEMBER', 's', m`, `'SPOP', 's'`, `'ZSCORE', 'z', m`, `'ZPOPMIN', 'z'`} {
		s.pageKeyed()
		before := disk.Reads()
		used := s.during(leafReads, func() {
			s.do(`EVAL "for n = 1, 100 do local m = string.format('%05d-of-a-large-collection', 97 * n) redis.call(` + call + `) end" 0`)
		})
		if reads := disk.Reads() - before; used == 0 || reads != used {
			t.Errorf("%s: %d reads for %d leaves", call, reads, used)
		}
	}
}

func TestOtherCommandsGetTheWholeValueOffTheTurn(t *testing.T) {
	s, plain, _ := startKeyed(t)
	for _, command := range wholeCommands {
		s.pageKeyed()
		for _, c := range []inside{s, plain} {
			c.do("HINCRBY h n 1", "ZINCRBY z 1 n") // which the disk does not have
		}
		if n := s.during(blocking, func() { wantSameReply(t, s.client, plain.client, command) }); n > 0 {
			t.Errorf("%s: the shard has waited for %d reads", command, n)
		}
	}
	wantSameReply(t, s.client, plain.client, "DEBUG DIGEST")
}

func TestUnreadableLeafOfAKeyedValueChangesNothing(t *testing.T) {
	s, plain, disk := startKeyed(t)
	s.pageKeyed()
	disk.FailReads(errors.New("bad sector"))
	for _, command := range append(keyedCommands(`HSET h A 1 B 2;HDEL h A;SADD s new;SPOP s 3;SMOVE s other A;ZADD z 1 A;ZPOPMIN z;ZREMRANGEBYRANK z 5 9`), wholeCommands...) {
		s.expect(command, "IOERR")
	}
	s.expect("SAVE", "ERR")
	disk.FailReads(nil)
	wantSameReply(t, s.client, plain.client, "DEBUG DIGEST")
}

func TestValueThatIsUsedAndFitsDoesNotStayPaged(t *testing.T) {
	s, _, _ := startKeyed(t)
	s.pageKeyed()
	leaves := s.during(leafReads, func() {
		for n := range 1000 {
			s.do("HGET h "+member(n), "SRANDMEMBER s")
		}
	})
	if leaves == 0 || leaves > 300 {
		t.Errorf("%d leaves were read one by one", leaves)
	}
	loaded := s.during(loads, func() {
		testkit.Load(t, s.Conn, 3000, func(int) []string { return []string{"ZSCORE", "z", member(1)} })
		s.do("ZCARD z")
	})
	if loaded != 1 {
		t.Errorf("%d values were loaded for one hot member", loaded)
	}
}

func TestPagedHashKeepsItsSizeLimit(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "appendonly=no", withinSmallLimit)
	s.fillKeyed("")
	large := strings.Repeat("x", smallLimit/8)
	for range 20 { // the size does not drift, though the same large leaf is paged in again and again
		s.do("DEBUG DEMOTE", "HSET h large "+large)
	}
	s.do("DEBUG DEMOTE", "HSET h second "+large, "DEBUG DEMOTE", "HSET h third "+large, "DEBUG DEMOTE", "HLEN h")
	s.expect("HSET h fourth "+large, "beyond half of max_memory")
	s.expect("HVALS h", large)
}

func TestPagedValuesInUseCanBeCombined(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "appendonly=no", roomyLimit)
	const members, memberBytes = 600, 128 << 10 // 75 MiB for each set
	for _, key := range []string{"a", "b", "c", "d"} {
		testkit.Load(t, s.Conn, members, func(i int) []string { return []string{"SADD", key, member(i) + strings.Repeat("x", memberBytes)} })
		s.do("DEBUG DEMOTE")
	}
	s.expect("SINTERCARD 2 a b", "do not fit")
	s.do("SCARD a", "SCARD b", "SCARD c", "SCARD d")
	s.expect("SINTERCARD 4 a b c d", "do not fit")
	s.expect("SINTERCARD 2 a b", fmt.Sprint(members))
}

func TestMembersOfAPagedValueExpire(t *testing.T) {
	s, _, disk := startKeyed(t)
	s.do("DEBUG SET-ACTIVE-EXPIRE 0", "HSET small f v g w", "HPEXPIRE h 2000 FIELDS 1 "+member(1), "SPEXPIRE s 2000 MEMBERS 1 "+member(1))
	s.pageKeyed()
	s.do("HSET small f v", "HPEXPIRE small 2000 FIELDS 1 f")
	disk.FailReads(errors.New("bad sector"))
	s.do("DEBUG SET-ACTIVE-EXPIRE 1")
	s.await("HLEN small", "1") // which comes behind the values that cannot be read
	disk.FailReads(nil)
	s.expect("SCARD s", fmt.Sprint(keyedMembers-1))
	s.await("HLEN h", fmt.Sprint(keyedMembers-1))

	s.do("HPEXPIRE h 1000 FIELDS 1 " + member(2))
	s.pageKeyed()
	testkit.Eventually(t, "the keeper to remove the field", func() bool { return s.fact("expired_subkeys") == 4 })
}

// All members have TTLs, and some are due: for the keeper, and for commands that come first. The TTLs of each key take 200 leaves.
func TestMemberTTLsReadFewLeaves(t *testing.T) {
	s, _, disk := startKeyed(t)
	s.do("DEBUG SET-ACTIVE-EXPIRE 0")
	testkit.Load(t, s.Conn, 2*keyedMembers, func(i int) []string {
		millis := fmt.Sprint(100_000_000 + i)
		return [][]string{{"HPEXPIRE", "h", millis, "FIELDS", "1", member(i / 2)}, {"SPEXPIRE", "s", millis, "MEMBERS", "1", member(i / 2)}}[i%2]
	})
	var reads atomic.Int64
	disk.BeforeRead(func(backend.Table, backend.Key) { reads.Add(1) })
	f := func(what string, run func()) {
		t.Helper()
		s.do("DEBUG DEMOTE", "HEXISTS h none", "SISMEMBER s none")
		reads.Store(0)
		if loaded := s.during(loads, run); reads.Load() > 100 || loaded > 0 {
			t.Errorf("%s: %d reads, %d values loaded", what, reads.Load(), loaded)
		}
	}
	for _, command := range keyedCommands(`HGET h A;HSET h A 1;HPEXPIRE h 100000500 FIELDS 1 B;HSETEX h EX 999999 FIELDS 1 C 1;HDEL h B;SREM s A;SPOP s`) {
		f(command, func() { s.do(command) })
	}
	s.do("DEBUG DEMOTE")
	reads.Store(0)
	if s.do("HGET h none"); reads.Load() > 100 {
		t.Errorf("the nodes take %d reads", reads.Load())
	}
	length := s.ask("HLEN h")
	f("a command", func() {
		s.do("HPEXPIRE h 1 FIELDS 1 " + member(7))
		s.await("HEXISTS h "+member(7), "0")
	})
	f("the keeper", func() {
		s.do("HPEXPIRE h 1 FIELDS 2 "+member(8)+" "+member(9), "DEBUG SET-ACTIVE-EXPIRE 1")
		testkit.Eventually(t, "the keeper to remove the fields", func() bool { return s.fact("expired_subkeys") == 3 })
	})
	if s.ask("HLEN h") == length {
		t.Error("no field has gone")
	}
}

func TestIndexFollowsAPagedHash(t *testing.T) {
	s, _, _ := startKeyed(t)
	s.pageKeyed()
	s.do("FT.CREATE i PREFIX 1 h SCHEMA title TEXT " + member(77) + " AS n NUMERIC")
	s.await("FT.SEARCH i '@n:[77 77]' NOCONTENT", `"h"`)
	s.pageKeyed()
	s.do("HSET h title paged")
	s.expect("FT.SEARCH i 'paged @n:[77 77]' RETURN 1 "+member(9000), `"9000"`)
}

func TestReplicaReadsFewLeaves(t *testing.T) {
	s, _, _ := startKeyed(t, "repl_diskless_sync_delay=0")
	s.pageKeyed()
	s.do("HSET h unsaved 1")
	_, name := pretend()
	replica := start(t, name, "data_dir="+quickDir(t), roomyLimit)
	replica.follow(s)
	replica.await("INFO replication", "master_link_status:up")
	replica.pageKeyed()
	waited := replica.fact(blocking)
	loaded := replica.during(loads, func() {
		s.do(keyedCommands(`HINCRBY h A 1;SPOP s;ZINCRBY z 5 B;ZPOPMIN z;SET done yes`)...)
		replica.await("GET done", "yes")
	})
	if waited = replica.fact(blocking) - waited; loaded > 0 || waited > 0 {
		t.Errorf("%d values were loaded, and the shard has waited for %d reads", loaded, waited)
	}
	wantSameReply(t, replica.client, s.client, "DEBUG DIGEST")
}
