package external

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
)

// The keys of a probe have the form of the records' keys, under a prefix that no table has.
const probePrefix, probeEnd = keyPrefix + "p:", keyPrefix + "p;"

// probeLargeBytes is more than a 16-bit length holds.
const probeLargeBytes = 70_000

func probeKey(number int) string { return fmt.Sprintf("%s%024x", probePrefix, number) }

// A prober knows what a store should have under probePrefix.
type prober struct {
	c       *conn
	records map[string][]byte
}

// probe tries a store with a few records before the store gets a dataset, and names the request that is answered wrongly.
// Without the probe, a mistake would show only at a later start, as damaged data. The probe's batches have no stamp, so a
// failed probe ties no data directory to the store.
func probe(c *conn) error {
	p := prober{c, map[string][]byte{}}
	everyByte := make([]byte, 256)
	for i := range everyByte {
		everyByte[i] = byte(i)
	}
	all, none := map[string][]byte{}, map[string][]byte{probeKey(3): nil} // the store never has key 3
	for number, value := range map[int][]byte{1: []byte("plain"), 2: everyByte, 9: []byte("\x00 zeros \x00"), 10: []byte("0012"), 16: []byte(" \r\n")} {
		all[probeKey(number)], none[probeKey(number)] = value, nil
	}
	large := bytes.Repeat(everyByte[:251], probeLargeBytes/251)

	err := p.step("DELETE", none) // of the keys that a failed probe has left
	if err == nil {
		err = p.step("PUT", all)
	}
	if err == nil {
		err = p.step("PUT", map[string][]byte{probeKey(2): []byte("replaced")})
	}
	if err == nil {
		err = p.step("DELETE", map[string][]byte{probeKey(9): nil})
	}
	// A store may have a limit, and refuse the large value. It must not keep a part of the value.
	if changes := map[string][]byte{probeKey(10): large}; err == nil && p.commit(changes) == nil {
		err = p.verify("PUT", changes)
	}
	if err != nil {
		_ = p.commit(none) // the next probe tries again
		return err
	}
	return p.step("DELETE", none)
}

// step commits changes of one operation, and reads the store.
func (p prober) step(operation string, changes map[string][]byte) error {
	if err := p.commit(changes); err != nil {
		return fmt.Errorf("a batch of %s: %w", operation, err)
	}
	return p.verify(operation, changes)
}

// commit writes a batch, in which a nil value deletes its key. The keys descend, so the order of writes is not that of a scan.
func (p prober) commit(changes map[string][]byte) error {
	write := request("WRITE")
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(changes))) {
		verb := putVerb
		if changes[key] == nil {
			verb = deleteVerb
		}
		write = append(write, verb, []byte(key), changes[key])
	}
	for _, m := range []message{request("BEGIN"), write, request("COMMIT")} {
		if _, err := p.c.call(m); err != nil {
			return err
		}
	}
	maps.Copy(p.records, changes)
	return nil
}

func (p prober) verify(operation string, changes map[string][]byte) error {
	var present []string
	for _, key := range slices.Sorted(maps.Keys(p.records)) {
		want := p.records[key]
		switch value, found, err := p.c.get([]byte(key)); {
		case err != nil:
			return fmt.Errorf("GET %s: %w", key, err)
		case found != (want != nil) || !bytes.Equal(value, want):
			if _, changed := changes[key]; !changed {
				operation += " of another key"
			}
			return fmt.Errorf("after a committed %s, GET %s returns %s instead of %s", operation, key, describe(value, found), describe(want, want != nil))
		case found:
			present = append(present, key)
		}
	}
	if err := p.verifyScan(probePrefix, probeEnd, len(p.records), present); err != nil {
		return err
	}
	for i, key := range present {
		if err := p.verifyScan(key, key+"0", 2, present[i:i+1]); err != nil {
			return err
		}
		if err := p.verifyScan(key, probeEnd, 1, present[i:i+1]); err != nil {
			return err
		}
	}
	return nil
}

// verifyScan wants a scan to return the first of some keys, and at least one if there is any.
func (p prober) verifyScan(start, end string, limit int, want []string) error {
	results, err := p.c.scan([]byte(start), []byte(end), limit)
	if err != nil {
		return fmt.Errorf("SCAN from %s: %w", start, err)
	}
	if len(results) == 0 && len(want) > 0 {
		return fmt.Errorf("SCAN from %s to %s leaves out %s", start, end, want[0])
	}
	for i := range len(results) / 2 {
		switch key, value := string(results[2*i]), results[2*i+1]; {
		case p.records[key] == nil:
			return fmt.Errorf("SCAN returns the key %.64q, which GET does not find", key)
		case i >= len(want) || key != want[i]:
			return fmt.Errorf("SCAN from %s to %s leaves out a key before %s", start, end, key)
		case !bytes.Equal(value, p.records[key]):
			return fmt.Errorf("SCAN returns %s for %s instead of %s", describe(value, true), key, describe(p.records[key], true))
		}
	}
	return nil
}

func describe(value []byte, found bool) string {
	if !found {
		return "no value"
	}
	return fmt.Sprintf("%d bytes (%.16q)", len(value), value)
}
