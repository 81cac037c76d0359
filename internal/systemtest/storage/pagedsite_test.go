package storage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend/backendtest"
)

// pagedSites are two sites with large collections, which the first one pages.
type pagedSites struct {
	t            *testing.T
	paged, plain inside
	disk         *backendtest.Memory
}

const siteMembers, siteMemberBytes = 3000, 1500

func siteMember(i int) string { return element(i, siteMemberBytes) }

func startPagedSites(t *testing.T) *pagedSites {
	g, name, ports := &pagedSites{t: t}, "", []int{testkit.FreePort(t), testkit.FreePort(t)}
	settings := func(site int) []string {
		return []string{"data_dir=" + quickDir(t), "appendonly=no", "worker_threads=2", fmt.Sprint("site_id=", 1+site), fmt.Sprint("site_port=", ports[site]),
			fmt.Sprint("site_peers=", 2-site, "=127.0.0.1:", ports[1-site])}
	}
	g.disk, name = pretend()
	g.paged, g.plain = start(t, name, append(settings(0), "max_memory=32mb")...), start(t, "memory", settings(1)...)
	g.plain.do("XGROUP CREATE {t}x g 0 MKSTREAM")
	g.fill()
	return g
}

// fill tops up the collections, and fills the memory of the first site, which then pages its queues.
func (g *pagedSites) fill() {
	for length, add := range map[string]string{"HLEN {t}h": "HSET {t}h N M", "SCARD s": "SADD s M", "ZCARD z": "ZADD z N M", "LLEN {t}l": "RPUSH {t}l M", "XLEN {t}x": "XADD {t}x * f M"} {
		if testkit.Must(g.t, g.plain, words(length)...).Int < siteMembers/2 {
			testkit.Load(g.t, g.plain.Conn, siteMembers, func(i int) []string {
				return strings.Fields(strings.NewReplacer(" N", " "+strconv.Itoa(i), " M", " "+siteMember(i)).Replace(add))
			})
		}
	}
	g.awaitConfirmed()
	g.paged.fill("filler", 25_000)
	g.paged.do("RPUSH {t}l last", "XADD {t}x * f last")
	g.paged.checkpoint()
	g.awaitConfirmed()
}

func (g *pagedSites) awaitConfirmed() {
	g.t.Helper()
	marker := strconv.FormatInt(time.Now().UnixNano(), 10)
	g.paged.do("SET {t}paged " + marker)
	g.plain.do("SET {t}plain " + marker)
	g.paged.await("GET {t}plain", marker)
	g.plain.await("GET {t}paged", marker)
	testkit.Eventually(g.t, "both sites to have all changes", func() bool {
		return strings.Contains(g.paged.ask("INFO crdt"), "unconfirmed_partitions=0") && strings.Contains(g.plain.ask("INFO crdt"), "unconfirmed_partitions=0")
	})
}

func (g *pagedSites) wantSame() {
	g.t.Helper()
	g.awaitConfirmed()
	for _, command := range []string{"CRDT.DIGEST", "DEBUG DIGEST-VALUE {t}h", "DEBUG DIGEST-VALUE s", "DEBUG DIGEST-VALUE z", "DEBUG DIGEST-VALUE {t}l", "DEBUG DIGEST-VALUE {t}x"} {
		testkit.Eventually(g.t, "the same reply to "+command, func() bool { return g.paged.ask(command) == g.plain.ask(command) })
	}
	for _, s := range []inside{g.paged, g.plain} {
		s.wantFact("crdt_divergences_total", 0)
		s.wantFact("crdt_refusals_total", 0)
	}
}

func TestSitesExchangeMembersOfPagedValues(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	g := startPagedSites(t)
	g.paged.do("DEBUG DEMOTE")
	// INFO has the size of the ledger as of the last tick, so that cannot be taken off the dataset while the ledger is swept.
	valueBytes := func() int64 { return g.paged.server.Engine().Stats().Databases[0].Bytes }
	for i, s := range []inside{g.paged, g.plain} {
		for _, command := range []string{
			"HINCRBY {t}h count 1", "HDEL {t}h " + strconv.Itoa(i), "SREM s " + siteMember(i), "ZINCRBY z 0.5 " + siteMember(7), "ZPOPMIN z", "EXPIRE z 9999",
			"LPOP {t}l 3", "RPUSH {t}l v", "XADD {t}x * f v", "XREADGROUP GROUP g c COUNT 3 NOACK STREAMS {t}x >",
		} {
			before := valueBytes()
			s.do(command)
			if g.awaitConfirmed(); valueBytes()-before > siteMembers*siteMemberBytes/4 {
				t.Errorf("%.30s at site %d has loaded %d bytes", command, 1+i, valueBytes()-before)
			}
		}
	}
	g.paged.expect("HGET {t}h count", "2")
	g.wantSame()
}

// siteCommands have N for a number, M for a member, C for a small count, and ID for an entry.
var siteCommands = strings.Split(`HSET {t}h N M;HDEL {t}h N N;HINCRBY {t}h count 1;HPEXPIRE {t}h C FIELDS 1 N;HEXPIRE {t}h 9999 FIELDS 2 N N;HPERSIST {t}h FIELDS 1 N;`+
	`SADD s M M;SREM s M;SPOP s;SPOP s C;SPEXPIRE s C MEMBERS 1 M;ZADD z N M;ZADD z 5 M;ZINCRBY z N M;ZREM z M;ZPOPMAX z C;ZREMRANGEBYRANK z 100 110;EXPIRE z 9999;`+
	`LPUSH {t}l M;RPUSH {t}l M M;LPOP {t}l C;RPOP {t}l;LSET {t}l N M;LINSERT {t}l BEFORE M M;LREM {t}l 1 M;LTRIM {t}l C -5;LMOVE {t}l {t}l LEFT RIGHT;`+
	`XADD {t}x * f M;XADD {t}x MAXLEN 2900 * f M;XTRIM {t}x MAXLEN ~ 2800;XTRIM {t}x MAXLEN 2850 ACKED;XDEL {t}x ID;XREADGROUP GROUP g c COUNT C STREAMS {t}x >;`+
	`XACK {t}x g ID;XREADGROUP GROUP g c COUNT C NOACK STREAMS {t}x >;XGROUP SETID {t}x g ID`, ";")

func (g *pagedSites) command(r *rand.Rand) []string {
	args := strings.Fields(siteCommands[r.IntN(len(siteCommands))])
	for i, word := range args {
		switch word {
		case "N":
			args[i] = strconv.Itoa(r.IntN(siteMembers))
		case "M":
			args[i] = siteMember(r.IntN(2 * siteMembers))
		case "C":
			args[i] = strconv.Itoa(1 + r.IntN(30))
		case "ID":
			entries := testkit.Must(g.t, g.plain, "XRANGE", "{t}x", "-", "+", "COUNT", strconv.Itoa(1+r.IntN(200))).Elems
			args[i] = entries[len(entries)-1].Elems[0].Text()
		}
	}
	return args
}

// Both sites write, also while they are apart, and while the first one's disk fails.
func TestSitesAgreeOnPagedValues(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	seed := testkit.Seed(t)
	t.Log("seed", seed)
	g, r := startPagedSites(t), rand.New(rand.NewPCG(seed, 0))
	for round, end := 0, time.Now().Add(*length); round < 6 || time.Now().Before(end); round++ {
		g.paged.do("DEBUG DEMOTE")
		for range 300 {
			switch n := r.IntN(200); {
			case n < 2:
				g.paged.do("DEBUG DEMOTE")
			case n < 4:
				g.paged.checkpoint()
			case n < 6:
				g.plain.do("CRDT.PAUSE 1")
			case n < 12:
				g.plain.do("CRDT.RESUME 1")
			case n < 15 && round%2 == 1:
				g.disk.FailReads(errors.New("bad sector"))
				for i := range 10 {
					testkit.Ask(t, []inside{g.paged, g.plain}[i%2], g.command(r)...)
					time.Sleep(time.Millisecond)
				}
				g.disk.FailReads(nil)
			default:
				testkit.Ask(t, []inside{g.paged, g.plain}[n%2], g.command(r)...)
			}
		}
		g.plain.do("CRDT.RESUME 1")
		g.wantSame()
		g.fill()
	}
	if leaves := g.paged.fact(leafReads); leaves < 300 {
		t.Errorf("only %d leaves were read", leaves)
	}
}

// The removed elements can be read, and the leaf at which the merge has to cut the list cannot.
func TestMergeIsUndoneIfALeafCannotBeRead(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	g := startPagedSites(t)
	g.paged.do("DEBUG DEMOTE", "LPOP {t}l", "HGET {t}h 1", "SET {t}before 1")
	g.awaitConfirmed()
	g.paged.do("GET {t}before", "GET {t}paged", "GET {t}plain")
	g.disk.FailReads(errors.New("bad sector"))
	g.plain.do("MULTI", "INCR {t}before", "HSET {t}h 1 new", "LPOP {t}l 500", "EXEC")
	g.paged.await("INFO crdt", "crdt_partitions_awaited:1")
	g.paged.expect("GET {t}before", `"1"`)
	g.paged.expect("HSTRLEN {t}h 1", strconv.Itoa(siteMemberBytes))
	g.paged.expect("LLEN {t}l", strconv.Itoa(siteMembers))
	g.disk.FailReads(nil)
	g.paged.await("GET {t}before", `"2"`)
	g.wantSame()
}
