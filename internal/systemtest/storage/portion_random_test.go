package storage

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// A keyedTrial is a pagedTrial of a hash, a set and two sorted sets. All members of the sorted set y have the score 0.
type keyedTrial struct{ pagedTrial }

const trialMembers, distantMillis = 3000, 9_000_000_000_000

// randomKeyedCommands have M for a member, @ for a text, # for a rank or score, % for a small count, and RANGE for two ranks or scores.
var randomKeyedCommands = strings.Split(`HSET h M @ M @ M @;HDEL h M M M M;HGET h M;HMGET h M M;HINCRBY h M %;HSETNX h M %;HLEN h;HSCAN h CURSOR COUNT %;`+
	`HPEXPIREAT h 9999999999999 FIELDS 2 M M;HPEXPIREAT h 1 FIELDS 2 M M;HPERSIST h FIELDS 1 M;HGETDEL h FIELDS 2 M M;HSETEX h PXAT 9999999999990 FIELDS 2 M @ M @;`+
	`HPEXPIREAT h TIME FIELDS 4 M M M M;HSETEX h PXAT TIME FIELDS 2 M @ M @;HGETEX h PXAT TIME FIELDS 2 M M;HSETEX h KEEPTTL FIELDS 1 M @;HPEXPIRETIME h FIELDS 1 M;`+
	`SADD s M M M;SREM s M M M M;SMISMEMBER s M M;SSCAN s CURSOR;SMOVE s other M;SMOVE other s M;SCARD s;SPEXPIREAT s TIME MEMBERS 3 M M M;SADDEX s PXAT TIME MEMBERS 2 M M;SPERSIST s MEMBERS 1 M;`+
	`ZADD z # M # M # M;ZADD z XX GT CH # M # M;ZINCRBY z % M;ZADD z INCR -% M;ZREM z M M M;ZMSCORE z M M;ZRANK z M;ZRANGE z RANGE WITHSCORES;ZCOUNT z RANGE;`+
	`ZRANGEBYSCORE z RANGE;ZPOPMIN z %;ZPOPMAX z;ZMPOP 2 y z MAX COUNT %;ZREMRANGEBYRANK z RANGE;ZREMRANGEBYSCORE z RANGE;`+
	`ZADD y 0 M 0 M 0 M;ZREM y M M M;ZREVRANK y M;ZRANGEBYLEX y [M + LIMIT 0 %;ZLEXCOUNT y [M [M;ZREMRANGEBYRANK y RANGE`, ";")

var wholeKeyedCommands = strings.Split(`HGETALL h;SINTERCARD 2 s other;ZINTERCARD 2 y z;COPY z copy REPLACE;COPY h copy REPLACE;EXPIRE s 99999`, ";")

// name is that of a member. Some are alone in their leaves, and all have a prefix that fills the keys of a sorted set's nodes.
func (r *keyedTrial) name(n int) string {
	return fmt.Sprintf("a member %04d%s", n, strings.Repeat("x", []int{600, 200, 9, 9, 9, 9, 9, 9, 9, 9}[n%10]))
}

func (r *keyedTrial) fill() {
	var commands [][]string
	for n := r.IntN(2); n < trialMembers; n += 2 {
		m := r.name(n)
		commands = append(commands, []string{"HSETNX", "h", m, "1"}, []string{"SADD", "s", m}, []string{"ZADD", "z", "NX", strconv.Itoa(n / 3), m}, []string{"ZADD", "y", "0", m})
		if at := strconv.Itoa(distantMillis + n); n%3 > 0 {
			commands = append(commands, []string{"HPEXPIREAT", "h", at, "FIELDS", "1", m}, []string{"SPEXPIREAT", "s", at, "MEMBERS", "1", m})
		}
	}
	for _, s := range []inside{r.paged, r.plain} {
		testkit.Load(r.t, s.Conn, len(commands), func(i int) []string { return commands[i] })
	}
}

func (r *keyedTrial) command() (args []string) {
	from, near := randomKeyedCommands, r.IntN(trialMembers)
	if r.IntN(40) == 0 {
		from = wholeKeyedCommands
	}
	for _, word := range strings.Fields(from[r.IntN(len(from))]) {
		switch word {
		case "M", "[M":
			args = append(args, word[:len(word)-1]+r.name(near+r.IntN(6)))
		case "@":
			args = append(args, element(r.IntN(99), r.IntN(700)))
		case "#":
			args = append(args, strconv.Itoa(r.IntN(trialMembers/3)))
		case "%", "-%":
			args = append(args, word[:len(word)-1]+strconv.Itoa(1+r.IntN(20)))
		case "RANGE":
			args = append(args, strconv.Itoa(near/3), strconv.Itoa(near/3+r.IntN(12)))
		case "TIME":
			args = append(args, strconv.Itoa(distantMillis+r.IntN(trialMembers)))
		case "CURSOR":
			args = append(args, strconv.Itoa(int(r.Uint32())))
		default:
			args = append(args, word)
		}
	}
	return args
}

// undone runs commands in a script that is killed. The script does not declare its keys, so it meets them as they are.
func (r *keyedTrial) undone() {
	script := []string{"EVAL", "local at = 1 while at <= #ARGV do redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])) at = at + ARGV[at] + 1 end while true do end", "0"}
	for i := range 12 {
		args := r.command()
		if i == 8 {
			args = words([]string{"SPOP s 9", "DEL h z", "SET y text", "RENAME z h", "HGETALL h", "ZREMRANGEBYRANK y 5 -5", "FLUSHALL"}[r.IntN(7)])
		}
		script = append(append(script, strconv.Itoa(len(args))), args...)
	}
	a := r.paged.dial(r.t)
	defer a.Close()
	a.sendAll([][]string{script})
	r.paged.await("EXISTS h", "BUSY")
	r.paged.do("SCRIPT KILL")
	a.hears("killed")
	r.killed++
}

// popped draws members of the set, which the other server then removes.
func (r *keyedTrial) popped() {
	args := []string{"SREM", "s"}
	for _, drawn := range testkit.Must(r.t, r.paged, "SPOP", "s", strconv.Itoa(1+r.IntN(9))).Elems {
		args = append(args, drawn.Text())
	}
	if got := testkit.Must(r.t, r.plain, args...).Int; int(got) != len(args)-2 {
		r.t.Fatalf("%d of the members of %q were there", got, args)
	}
}

func (r *keyedTrial) play(commands int) {
	for range commands {
		switch n := r.IntN(100); {
		case n < 25:
			r.onFailingDisk(r.command())
		case n < 28:
			r.undone()
		case n < 31:
			r.popped()
		case n < 34:
			r.paged.checkpoint()
		case n < 38:
			r.paged.do("DEBUG DEMOTE")
		default:
			r.both(r.command()...)
		}
	}
}

// saveWhileChanging wants a snapshot to have the data of its beginning, whatever is stored, demoted or paged in meanwhile.
func (r *keyedTrial) saveWhileChanging() {
	want, resume := r.plain.ask("DEBUG DIGEST"), make(chan struct{})
	sink := r.paged.holdSnapshot(resume)
	if r.IntN(2) == 0 {
		r.paged.checkpoint()
	}
	for range 10 {
		r.both(r.command()...)
	}
	r.both(words([]string{"DEL h y", "RENAME z copy", "PING", "PING"}[r.IntN(4)])...)
	r.paged.checkpoint()
	close(resume)
	loaded := start(r.t, "memory", "appendonly=no")
	defer loaded.stop()
	sink.loadInto(r.t, loaded)
	loaded.expect("DEBUG DIGEST", want)
}

func TestPagedKeyedValuesBehaveAsInMemory(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprint(shards, " shards"), func(t *testing.T) {
			seed, dir := testkit.Seed(t), quickDir(t)
			t.Log("seed", seed)
			disk, name := pretend()
			r := &keyedTrial{pagedTrial{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, disk: disk, plain: start(t, "memory", "appendonly=no")}}
			restart := func() {
				r.paged = start(t, name, "data_dir="+dir, "appendonly=no", fmt.Sprint("max_memory=", pagedTrialLimit), fmt.Sprint("worker_threads=", shards))
				r.paged.do("CONFIG SET busy-reply-threshold 1")
			}
			restart()
			r.failAfter(-1)
			disk.BeforeRead(r.beforeRead)
			leaves := int64(0)
			for round, end := 0, time.Now().Add(*length); round < 8 || time.Now().Before(end); round++ {
				r.fill()
				r.paged.do("DEBUG DEMOTE")
				leaves += r.paged.during(leafReads, func() { r.play(200) })
				wantSameReply(t, r.paged.client, r.plain.client, "DEBUG DIGEST")
				if r.saveWhileChanging(); round%4 == 3 {
					must(t, r.paged.stop())
					restart()
				}
			}
			wantSameReply(t, r.paged.client, r.plain.client, "DEBUG DIGEST")
			if t.Log(leaves, "leaves read,", r.failed, "commands failed,", r.killed, "scripts killed"); leaves < 1000 || r.failed < 10 || r.killed < 5 {
				t.Error("that is too few")
			}
		})
	}
}
