package replication

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"hyperkv/internal/effect"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// A snapshot says that it is of the version that it needs, and who may be too old for fields
// that expire hears of them behind it.
func TestDialects(t *testing.T) {
	const told = "*2\r\n$6\r\nSELECT\r\n$1\r\n2\r\n*6\r\n$10\r\nHPEXPIREAT\r\n$1\r\nh\r\n$2\r\n77\r\n$6\r\nFIELDS\r\n$1\r\n1\r\n$1\r\nf\r\n"
	for _, test := range []struct {
		reads          Dialect
		usual, expires string
		behind         string
	}{
		{Plain, "REDIS0010", "REDIS0010", told},
		{Redis, "REDIS0010", "REDIS0012", ""},
		{Valkey, "REDIS0010", "VALKEY080", ""},
		{Native, "REDIS0012", "REDIS0012", ""},
	} {
		for _, expire := range []bool{false, true} {
			n, h := newToyNode(t, nil)
			begin, behind := test.usual, ""
			if expire {
				h.deadline = &Deadlines{Database: 2, Key: []byte("h"), At: 77, Fields: [][]byte{[]byte("f")}}
				begin, behind = test.expires, test.behind
			}
			var l toyLink
			if err := l.serve(n, Wishes{EOF: true, Port: 1, Reads: test.reads}); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "it has its snapshot", func() bool { return reached(n, -1) == 1 })
			testkit.Eventually(t, "nothing waits that it could have read", func() bool { return l.replica.Behind() == 0 })
			l.replica.Acknowledged(0, NotDurable)
			testkit.Eventually(t, "all has come", func() bool { return strings.HasSuffix(l.text(), behind) })
			file, rest := payload(t, l.text())
			checked(t, file)
			if !strings.HasPrefix(file, begin) || rest != behind {
				t.Errorf("%d, expire %v: %.9q, and behind it %q", test.reads, expire, file, rest)
			}
		}
	}
}

// Who follows another server cannot say more than that does: a replica of which nobody knows
// what it reads is refused, and told why, in words after which a Redis asks again.
func TestDialectRefused(t *testing.T) {
	n, h := newToyNode(t, nil)
	h.deadline = &Deadlines{Key: []byte("h"), At: 77, Fields: [][]byte{[]byte("f")}}
	n.feed.mu.Lock()
	n.feed.relayed = true
	n.feed.mu.Unlock()
	var l, modern toyLink
	for link, w := range map[*toyLink]Wishes{&l: {EOF: true, Named: true, Port: 1}, &modern: {EOF: true, Port: 2, Reads: Redis}} {
		if err := link.serve(n, w); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "it is refused", l.atEnd)
	if text := l.text(); !strings.HasPrefix(text, "-NOMASTERLINK Fields of hashes expire") || strings.Count(text, "\r\n") != 1 {
		t.Errorf("it was told %q", text)
	}
	testkit.Eventually(t, "the other has its snapshot", func() bool { return reached(n, -1) == 1 })
}

// Effects are said in the oldest words that there are for them. A Redis that does not know one
// of several between MULTI and EXEC would leave out all.
func TestOldWords(t *testing.T) {
	f := newFeed(newHistory(), 1<<20, 1)
	f.on.Store(true)
	f.open()
	f.database = 0
	record := func(lines ...string) string {
		from := f.tail()
		var effects []effect.Effect
		for _, line := range lines {
			effects = append(effects, effect.Effect{Args: bytes.Fields([]byte(line))})
		}
		f.RecordOn([]int{0}, effects)
		f.Flush()
		return string(f.next(&from, 1<<20))
	}
	for _, test := range []struct {
		effects string
		want    string
	}{
		{"HSETEX h FIELDS 1 f v", "HSET h f v"},
		{"HSETEX h PXAT 99 FIELDS 2 f v g w", "HSET h f v g w;HPEXPIREAT h 99 FIELDS 2 f g"},
		{"HSETEX h KEEPTTL FIELDS 1 f v", "HSETEX h KEEPTTL FIELDS 1 f v"},
		{"SADDEX s PXAT 99 MEMBERS 2 a b", "SADD s a b;SPEXPIREAT s 99 MEMBERS 2 a b"},
		{"SADDEX s MEMBERS 1 a", "SADD s a;SPERSIST s MEMBERS 1 a"},
		{"SET a b;HSETEX h PXAT 99 FIELDS 1 f v", "MULTI;SET a b;HSET h f v;HPEXPIREAT h 99 FIELDS 1 f;EXEC"},
		{"SET a b;DEL c", "MULTI;SET a b;DEL c;EXEC"},
		{"XADD s NOMKSTREAM KEEPREF MAXLEN = 5 1-1 KEEPREF v", "XADD s NOMKSTREAM MAXLEN = 5 1-1 KEEPREF v"},
		{"XADD s MINID 5-1 KEEPREF 7-1 f v", "XADD s MINID 5-1 7-1 f v"},
		{"XADD s 7-1 KEEPREF v", "XADD s 7-1 KEEPREF v"},
		{"XTRIM s MAXLEN 5 KEEPREF", "XTRIM s MAXLEN 5"},
		{"XTRIM s MAXLEN 5 ACKED", "XTRIM s MAXLEN 5 ACKED"},
	} {
		for _, plain := range []bool{false, true} {
			if f.served.Store(0); plain {
				f.served.Store(1 << Plain)
			}
			want := test.want
			if plain && strings.Contains(want, "HPEXPIREAT") {
				want = strings.TrimSuffix(strings.TrimPrefix(want, "MULTI;"), ";EXEC")
			}
			var stream []byte
			for _, line := range strings.Split(want, ";") {
				stream = resp.AppendCommandString(stream, strings.Fields(line)...)
			}
			if got := record(strings.Split(test.effects, ";")...); got != string(stream) {
				t.Errorf("%s: %q, want %q", fmt.Sprint(test.effects, plain), got, stream)
			}
		}
	}
}

// A snapshot with a type that does not exist here is refused before what is here is emptied, and
// said to be that, and not damaged.
func TestUnknownTypeKeepsDataset(t *testing.T) {
	body := append(fileBegin(14, historyA, 0, 0), "\xfe\x00\x1c\x03key\x01"...) // an array of Redis 8.8
	file := append(body, fileEnd(checksum(0, body))...)
	p := startScripted(t, func([]string) []byte {
		return fmt.Appendf(nil, "+FULLRESYNC %s 0\r\n$%d\r\n%s", historyA, len(file), file)
	})
	var log syncBuffer
	h := &toyHost{}
	n := New(Options{
		Host: h, Settings: toySettings{}, Log: slog.New(slog.NewTextHandler(&log, nil)), History: newHistory(),
		Folder: t.TempDir, Port: func() int { return 7000 },
	})
	t.Cleanup(n.Close)
	n.Follow("127.0.0.1", p.port(), func() {})
	testkit.Eventually(t, "the type is named", func() bool {
		return strings.Contains(log.String(), "cannot be loaded") && strings.Contains(log.String(), "an array of Redis 8.8 (type 28)")
	})
	if h.file() != nil {
		t.Error("it was loaded")
	}
}

// With rdb-version-check strict, a snapshot of an unknown version is refused although all in it is known.
func TestVersionCheck(t *testing.T) {
	f := func(version int, check string, loads bool) {
		t.Helper()
		body := fileBegin(version, historyA, 0, 0)
		file := append(body, fileEnd(checksum(0, body))...)
		p := startScripted(t, func([]string) []byte {
			return fmt.Appendf(nil, "+FULLRESYNC %s 0\r\n$%d\r\n%s", historyA, len(file), file)
		})
		var log syncBuffer
		h := &toyHost{}
		n := New(Options{
			Host: h, Settings: toySettings{"rdb-version-check": check}, Log: slog.New(slog.NewTextHandler(&log, nil)),
			History: newHistory(), Folder: t.TempDir, Port: func() int { return 7000 },
		})
		defer n.Close()
		n.Follow("127.0.0.1", p.port(), func() {})
		testkit.Eventually(t, "the snapshot is loaded or refused", func() bool {
			return h.file() != nil || strings.Contains(log.String(), "set rdb-version-check to relaxed")
		})
		if loaded := h.file() != nil; loaded != loads {
			t.Errorf("version %d, %s: loaded is %v", version, check, loaded)
		}
	}
	f(14, "strict", true)
	f(80, "strict", true)
	f(40, "strict", false)
	f(99, "strict", false)
	f(99, "relaxed", true)
}

// syncBuffer is a buffer that is safe for concurrent use.
type syncBuffer struct {
	mu sync.Mutex
	b  strings.Builder
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// A Valkey is told a version whose files have room for all that it may hold: to others it sends
// none at all when fields or members expire.
func TestAnnounced(t *testing.T) {
	p := startScripted(t, func([]string) []byte { return nil })
	n, _ := newToyNode(t, nil)
	n.Follow("127.0.0.1", p.port(), func() {})
	for args := range p.seen {
		if args[0] == "PSYNC" {
			t.Fatal("the primary was not told a version")
		}
		if len(args) == 3 && args[1] == "version" {
			if args[2] != "10.0.0" {
				t.Errorf("the version is %s", args[2])
			}
			return
		}
	}
}
