package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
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
	// stringsOnly is for a storage backend: MEMORY USAGE would load each value, and only the length of a string is
	// known without.
	stringsOnly bool
	end         time.Time

	measured int
	largest  int64
	big      map[keyName]int64 // bytes
	partial  bool
}

// A keyName tells keys apart, which SCAN may show twice, without keeping all of a long name.
type keyName struct {
	db   int
	name string // cut short and quoted
	sum  uint32 // of all of it
}

// checkBigKeys looks at the keys that a server has, or as a node leads.
func checkBigKeys(ctx context.Context, e *exam, s *server, f *findings) {
	switch {
	case e.KeysMax == 0:
		f.add(Skipped, "--keys is 0.")
		return
	case s.node != "" && s.info.number("cluster_groups_led") == 0:
		f.add(Skipped, "The node leads no keys.")
		return
	}
	scan := keyScan{stringsOnly: s.memoryPolicy().backend, end: time.Now().Add(e.patience()), big: map[keyName]int64{}}
	err := e.talk(ctx, s, func(c *client.Conn) error {
		scan.conn = c
		return scan.run(s, e.KeysMax)
	})
	measured := count(scan.measured, "key")
	if scan.stringsOnly {
		measured = count(scan.measured, "string") + " (collections would have to be loaded from the backend)"
	}
	if scan.partial {
		measured = "a sample of " + measured
	}
	if len(scan.big) > 0 {
		var details []string
		for _, k := range slices.SortedFunc(maps.Keys(scan.big), func(a, b keyName) int {
			return cmp.Or(cmp.Compare(scan.big[b], scan.big[a]), cmp.Compare(a.name, b.name))
		}) {
			details = append(details, fmt.Sprintf("%s in database %d: %s", k.name, k.db, quantity.Bytes(scan.big[k])))
		}
		f.add(Warning, "Found %s of %s or more in %s; the largest has %s. A command on a whole key holds up its shard.",
			count(len(scan.big), "key"), quantity.Bytes(bigKeyBytes), measured, quantity.Bytes(scan.largest)).show(details...).
			advise("Split them, or read them in parts (HSCAN, SSCAN, ZSCAN, LRANGE, XRANGE, GETRANGE). Deleting them holds up nobody.")
	}
	if err != nil {
		explainUnasked(f, "keys", err)
	}
	switch {
	case scan.partial:
		f.otherwise("The largest of %s has %s. With higher --keys and --timeout, all are measured.", measured, quantity.Bytes(scan.largest))
	case scan.measured == 0:
		f.otherwise("Found %s.", measured)
	default:
		f.otherwise("The largest of %s has %s.", measured, quantity.Bytes(scan.largest))
	}
}

// explainUnasked is about a question of a check that the server has not answered.
func explainUnasked(f *findings, what string, err error) {
	found := f.add(Note, "The %s could not all be looked at.", what).because(err)
	if refusal, _ := errors.AsType[resp.Error](err); strings.HasPrefix(string(refusal), "NOPERM") {
		found.advise(permissionsAdvice)
	} else {
		found.advise("Try again when the server is ready, or with a longer --timeout.")
	}
}

// run gives each database the same share of the keys, and what the small ones leave to the others.
func (k *keyScan) run(s *server, keysMax int) error {
	if k.stringsOnly { // STRLEN would count as a use
		if _, err := k.conn.Do("CLIENT", "NO-TOUCH", "ON"); err != nil {
			return err
		}
	}
	if s.node != "" { // so that the node hands nothing on, and shows its own keys
		if _, err := k.conn.Do("ASKING"); err != nil {
			return err
		}
	}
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
	if _, err := k.conn.Do("SELECT", strconv.Itoa(db)); err != nil {
		return err
	}
	for cursor := "0"; share > 0 && time.Now().Before(k.end); {
		command := []string{"SCAN", cursor, "COUNT", strconv.Itoa(pageKeys)}
		if k.stringsOnly {
			command = append(command, "TYPE", "string")
		}
		page, err := k.conn.Do(command...)
		if err != nil {
			return err
		}
		if len(page.Elems) != 2 {
			return errors.New("the reply to SCAN is no page")
		}
		cursor = page.Elems[0].Text()
		found := page.Elems[1].Elems
		taken := found[:min(len(found), share)]
		if err := k.measure(db, taken); err != nil {
			return err
		}
		if share -= len(taken); cursor == "0" && len(taken) == len(found) {
			return nil
		}
	}
	k.partial = true
	return nil
}

// measure asks for the sizes in one pipeline. The keys are borrowed from the last reply.
func (k *keyScan) measure(db int, keys []resp.Value) error {
	var pipeline []byte
	names := make([]string, len(keys))
	for i, key := range keys {
		if names[i] = key.Text(); k.stringsOnly {
			pipeline = resp.AppendCommandString(pipeline, "STRLEN", names[i])
		} else {
			pipeline = resp.AppendCommandString(pipeline, "MEMORY", "USAGE", names[i])
		}
	}
	if _, err := k.conn.Write(pipeline); err != nil {
		return err
	}
	for _, name := range names {
		size, err := k.conn.Receive()
		if err != nil {
			return err
		}
		// Since the page, the key may have got another type or another leader.
		if err := size.Err(); err != nil && !strings.HasPrefix(err.Error(), "WRONGTYPE") && !strings.HasPrefix(err.Error(), "MOVED") {
			return err
		}
		k.measured, k.largest = k.measured+1, max(k.largest, size.Int)
		if size.Int >= bigKeyBytes {
			k.big[keyName{db, fmt.Sprintf("%.*q", nameRunesMax, name), crc32.ChecksumIEEE([]byte(name))}] = size.Int
		}
	}
	return nil
}
