package document

import (
	"math/rand/v2"
	"strings"
	"testing"

	"hyperkv/internal/json/jsontest"
	"hyperkv/internal/json/packed"
	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

func createInSteps(t *testing.T, r *rand.Rand, text string, stepBytes int) (*Document, *ds.Arena, error) {
	arena, d := new(ds.Arena), new(Document)
	t.Cleanup(arena.Close)
	next := func() (piece []byte) {
		if n := min(len(text), 1+r.IntN(stepBytes)); n > 0 {
			piece, text = []byte(text[:n]), text[n:]
		}
		return piece
	}
	return d, arena, packed.ParseInSteps(next, stepBytes, d.CreateInSteps(func(e object.Encoding, root []byte) object.Home {
		home := new(object.Loose)
		home.Begin(arena, e, root)
		return home
	}))
}

func TestStepsMakeTheDocument(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for round := range 40 {
		model := jsontest.Random(r, []int{1, 30, 2000, 20_000}[round%4])
		d, arena, err := createInSteps(t, r, model.String(), []int{16, 300, 8000}[round%3])
		if err != nil {
			t.Fatal(err)
		}
		d.checkAll(t, model, arena)
	}
}

// Steps accept what Parse accepts, with the same result, wherever the pieces and windows end.
func TestStepsAgreeWithParse(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	f := func(text string) {
		t.Helper()
		_, wantErr := packed.Parse(nil, []byte(text), packed.Exact)
		d, _, err := createInSteps(t, r, text, 1+r.IntN(40))
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("%s: %v, want %v", text, err, wantErr)
		}
		if err == nil {
			if whole, _ := create(t, text); d.text() != whole.text() {
				t.Fatalf("%s becomes %s", text, d.text())
			}
		}
	}
	const text = ` { "a" : [ 1.25e3 , 123456789012345678901234567890, "\ud83d\ude00 é\n", { } , [ ] ] ,"b":{"c":[true,false,null,[0.5]],"d":1,"c":2},` +
		`"a":{"again":["a value that is longer than a window", -7]},"e":"last"}  `
	for at := range len(text) {
		f(text)
		f(text[:at])
		f(text[:at] + text[at+1:])
		f(text[:at] + "," + text[at:])
	}
	for _, depth := range []int{packed.DepthMax, packed.DepthMax + 1} {
		f(strings.Repeat("[", depth) + strings.Repeat("]", depth))
	}
}
