package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/quantity"
	"hyperkv/resp"
)

const (
	// bigKeyBytes is from where on a command on a whole key holds up its shard for milliseconds.
	bigKeyBytes = 8 << 20
	// pageKeys are asked for at a time, which takes the server well under a millisecond.
	pageKeys = 200
	// nameRunesMax is how much is shown of a key's name.
	nameRunesMax = 80
)

// A keyScan measures keys of one server, until it has seen its share or its time is over.
type keyScan struct {
	conn *client.Conn
	end  time.Time

	measured int
	largest  int64
	big      map[keyName]int64 // bytes
	partial  bool
}

// A keyName tells keys apart, which a walk may show twice.
type keyName struct {
	db        int
	name      string // as far as SAMPLE tells it
	nameBytes int64
}

// checkBigKeys looks at the keys that a server has; those of a node include the shards that it follows.
func checkBigKeys(ctx context.Context, e *exam, s *server, f *findings) {
	if e.KeysMax == 0 {
		f.add(Skipped, "--keys is 0.")
		return
	}
	scan := keyScan{end: time.Now().Add(e.patience()), big: map[keyName]int64{}}
	err := e.talk(ctx, s, func(c *client.Conn) error {
		scan.conn = c
		return scan.run(s, e.KeysMax)
	})
	measured := count(scan.measured, "key")
	if scan.partial {
		measured = "a sample of " + measured
	}
	has := len(scan.big)
	maps.DeleteFunc(scan.big, func(k keyName, _ int64) bool {
		_, named := e.bigKeys.LoadOrStore(k, nil)
		return named
	})
	if has > 0 && len(scan.big) == 0 {
		f.add(Skipped, "This node's big keys are listed under another node that also stores them.")
	} else if has > 0 {
		var details []string
		for _, k := range slices.SortedFunc(maps.Keys(scan.big), func(a, b keyName) int {
			return cmp.Or(cmp.Compare(scan.big[b], scan.big[a]), cmp.Compare(a.name, b.name))
		}) {
			details = append(details, fmt.Sprintf("%.*q in database %d: %s", nameRunesMax, k.name, k.db, quantity.Bytes(scan.big[k])))
		}
		f.add(Warning, "Found %s of %s or more in %s; the largest has %s. A command on a whole big key blocks its shard.",
			count(len(scan.big), "key"), quantity.Bytes(bigKeyBytes), measured, quantity.Bytes(scan.largest)).show(details...).
			advise("Split these keys, or read them in parts (HSCAN, SSCAN, ZSCAN, LRANGE, XRANGE, GETRANGE). Deleting them does not block.")
	}
	if err != nil {
		explainUnasked(f, "keys", err)
	}
	switch {
	case scan.partial:
		f.otherwise("The largest of %s has %s. Raise --keys and --timeout to measure all keys.", measured, quantity.Bytes(scan.largest))
	case scan.measured == 0:
		f.otherwise("Found %s.", measured)
	default:
		f.otherwise("The largest of %s has %s.", measured, quantity.Bytes(scan.largest))
	}
}

// explainUnasked is about a question of a check that the server has not answered.
func explainUnasked(f *findings, what string, err error) {
	found := f.add(Note, "The %s could not all be inspected.", what).because(err)
	if refusal, _ := errors.AsType[resp.Error](err); strings.HasPrefix(string(refusal), "NOPERM") {
		found.advise(permissionsAdvice)
	} else {
		found.advise("Try again when the server is ready, or with a longer --timeout.")
	}
}

// run gives each database the same share of the keys, and what the small ones leave to the others.
func (k *keyScan) run(s *server, keysMax int) error {
	databases := s.info.numbered("db")
	bySize := slices.SortedFunc(maps.Keys(databases), func(a, b int) int {
		return cmp.Or(cmp.Compare(databases[a].number("keys"), databases[b].number("keys")), a-b)
	})
	for i, db := range bySize {
		if err := k.database(db, (keysMax-k.measured)/(len(bySize)-i)); err != nil {
			return err
		}
	}
	return nil
}

func (k *keyScan) database(db, share int) error {
	for cursor, until := "0", k.measured+share; k.measured < until && time.Now().Before(k.end); {
		page, err := k.conn.Do("SAMPLE", "KEYS", strconv.Itoa(db), cursor, strconv.Itoa(min(pageKeys, until-k.measured)))
		if err != nil {
			return err
		}
		if cursor = k.add(db, page); cursor == "0" {
			return nil
		}
	}
	k.partial = true
	return nil
}

// add takes in a reply of SAMPLE KEYS, and returns its cursor.
func (k *keyScan) add(db int, page resp.Value) (cursor string) {
	for field := range slices.Chunk(page.Elems, 2) {
		switch value := field[len(field)-1]; field[0].Text() {
		case "cursor":
			cursor = value.Text()
		case "sizes":
			for _, keys := range value.Elems {
				k.measured += int(keys.Int)
			}
		case "largest":
			for _, key := range value.Elems {
				if len(key.Elems) == 4 {
					k.note(keyName{db, key.Elems[0].Text(), key.Elems[1].Int}, key.Elems[3].Int)
				}
			}
		}
	}
	return cursor
}

func (k *keyScan) note(name keyName, bytes int64) {
	if k.largest = max(k.largest, bytes); bytes >= bigKeyBytes {
		k.big[name] = bytes
	}
}
