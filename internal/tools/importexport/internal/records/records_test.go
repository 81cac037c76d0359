package records

import (
	"bufio"
	"encoding/json"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func TestDuplicatesAgainstAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		d, numbers := NewDuplicates(), map[string]uint64{}
		d.runEntries = 1 + random.IntN(40)
		var want [2]uint64
		for number := range random.Uint64N(50) {
			key := strconv.Itoa(random.IntN(500))
			if err := d.Add(key); err != nil {
				t.Fatal(err)
			}
			if numbers[key] != 0 && want[1] == 0 {
				want = [2]uint64{numbers[key], number + 1}
			}
			numbers[key] = number + 1
		}
		if original, repeat, err := d.First(); err != nil || want != [2]uint64{original, repeat} {
			t.Errorf("%d and %d, want %d: %v", original, repeat, want, err)
		}
		d.Close()
	}
}

// readAll reads a text as an import does. Whatever passes has to be a valid document.
func readAll(t *testing.T, content []byte) {
	o := Options{Stdin: strings.NewReader(string(content)), Count: func(r io.Reader) io.Reader { return r }, Note: func(string, ...any) {}}
	in, err := Open(t.Context(), StandardInput, o)
	if err != nil {
		return
	}
	defer in.Close()
	keys := Keys{Note: o.Note}
	_ = in.Each(t.Context(), func(r *Record) error {
		if r.Fields(); !json.Valid(r.Document()) {
			t.Errorf("%q gives %q", content, r.Document())
		}
		_, err := keys.Of(r)
		return err
	})
}

var samples = []string{
	"\ufeffsep=;\r\nid;a;\r\n1;\"x\"\"\r\n\";\r\n", ",a\tb\n1, \"é\" \n",
	`[{"id":1,"a":[ 1e3 ,{"\\":"\"\u00e9"},[],null],"b":123456789012345678901234567890 },{"id":"x"}]`,
}

func TestDamagedTexts(t *testing.T) {
	for _, sample := range samples {
		for at := range len(sample) {
			readAll(t, []byte(sample[:at]))
			for _, c := range []string{"", `"`, `\`, ",", "\n", "}", "[", "\x00", "\xff"} {
				readAll(t, []byte(sample[:at]+c+sample[at+1:]))
			}
		}
	}
}

func FuzzText(f *testing.F) {
	for _, sample := range samples {
		f.Add([]byte(sample))
	}
	f.Fuzz(readAll)
}

func TestRecordsEndAtTheirBounds(t *testing.T) {
	f := func(quoting Quoting, head, filler string, times int, want string) {
		t.Helper()
		in := &Input{Name: "b", options: Options{Quoting: quoting, Separator: ','}}
		each := in.eachRow
		if head[0] == '[' {
			each = in.eachObject
		}
		text := bufio.NewReaderSize(strings.NewReader(head+strings.Repeat(filler, times)), sampleBytes)
		if err := each(text, func(*Record) error { return nil }); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", head, err)
		}
	}
	f(QuotingCSV, "id,a\n1,", ",", columnsMax, "b:2: the row has more than 65536 cells")
	f(QuotingNone, "id,a\n1,\"", ",", columnsMax, "b:2: the row has more than 65536 cells")
	f(QuotingCSV, "id,a\n1,\"", "1,2,3,4,5,6,7,8\n", recordBytesMax/16+1, "b:2: the row is longer than 64 MiB: is a quote not closed?")
	f(QuotingNone, "id,a\n1,", "x", recordBytesMax, "b:2: the row is longer than 64 MiB")
	f(QuotingCSV, "[{},\n{\"a\":\n\"", "x", recordBytesMax, "b:2: the record is longer than 64 MiB")
}
