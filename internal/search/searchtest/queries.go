package searchtest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
)

// A condition is a part of a query string with its meaning. $v is the query's vector.
type condition struct {
	text  string
	holds func(d *document, v []float32) bool
}

func wordsOf(text *string) []string {
	if text == nil {
		return nil
	}
	return slices.DeleteFunc(strings.Fields(strings.ToLower(strings.ReplaceAll(*text, ",", " "))), func(word string) bool { return word == "the" })
}

func stemOf(word string) string {
	if stem, has := stems[word]; has {
		return stem
	}
	return word
}

func distance(a, b []float32) float64 {
	return float64((a[0]-b[0])*(a[0]-b[0]) + (a[1]-b[1])*(a[1]-b[1]))
}

func randomCondition(r *rand.Rand, depth int) condition {
	if depth == 0 || r.IntN(3) == 0 {
		return randomLeaf(r)
	}
	a, b := randomCondition(r, depth-1), randomCondition(r, depth-1)
	switch r.IntN(6) {
	case 0:
		return condition{"-(" + a.text + ")", func(d *document, v []float32) bool { return !a.holds(d, v) }}
	case 1:
		return condition{"(" + a.text + ") ~(" + b.text + ")", a.holds}
	case 2, 3:
		return condition{"(" + a.text + ") | (" + b.text + ")", func(d *document, v []float32) bool { return a.holds(d, v) || b.holds(d, v) }}
	}
	return condition{"(" + a.text + ") (" + b.text + ")", func(d *document, v []float32) bool { return a.holds(d, v) && b.holds(d, v) }}
}

func randomLeaf(r *rand.Rand) condition {
	switch r.IntN(9) {
	case 0:
		a, b := pick(r, tags), pick(r, []string{"gr", "zz"})
		return condition{fmt.Sprintf("@tags:{%s | %s*}", strings.ReplaceAll(a, "-", `\-`), b), func(d *document, _ []float32) bool {
			return slices.ContainsFunc(d.Tags, func(tag string) bool { return strings.EqualFold(tag, a) || strings.HasPrefix(strings.ToLower(tag), b) })
		}}
	case 1:
		return condition{"ismissing(@tags)", func(d *document, _ []float32) bool { return d.Tags == nil }}
	case 2:
		least, most := float64(r.IntN(20)-12), float64(r.IntN(20)-8)
		return condition{fmt.Sprintf("@n:[(%g %g]", least, most), func(d *document, _ []float32) bool {
			n, exists := d.number()
			return exists && least < n && n <= most
		}}
	case 3:
		return randomCircle(r)
	case 4:
		radius := float64(r.IntN(600))
		return condition{fmt.Sprintf("@v:[VECTOR_RANGE %g $v]", radius), func(d *document, v []float32) bool {
			return d.Vector != nil && distance(d.Vector, v) <= radius
		}}
	}
	text, holds := randomWords(r)
	if r.IntN(2) == 0 {
		return condition{"@body:(" + text + ")", func(d *document, _ []float32) bool { return holds(wordsOf(d.Body)) }}
	}
	return condition{text, func(d *document, _ []float32) bool { return holds(wordsOf(d.Title)) || holds(wordsOf(d.Body)) }}
}

// randomCircle has radii that no distance between the points comes near. The points lie about 111 km apart.
func randomCircle(r *rand.Rand) condition {
	longitude, latitude := randomPoint(r)
	kilometers := pick(r, []float64{50, 130, 190, 235})
	return condition{fmt.Sprintf("@place:[%d %d %g km]", longitude, latitude, kilometers), func(d *document, _ []float32) bool {
		var x, y int
		if d.Place == nil {
			return false
		}
		_, _ = fmt.Sscanf(*d.Place, "%d,%d", &x, &y) // randomField has written it
		return 111*math.Hypot(math.Remainder(float64(x-longitude), 360), float64(y-latitude)) <= kilometers
	}}
}

// randomWords returns a condition on the words of one field.
func randomWords(r *rand.Rand) (text string, holds func(field []string) bool) {
	some := func(fits func(word string) bool) func([]string) bool {
		return func(field []string) bool { return slices.ContainsFunc(field, fits) }
	}
	switch a, b := pick(r, words), pick(r, words); r.IntN(7) {
	case 0:
		prefix := pick(r, []string{"ca", "wal", "wa1", "wa99", "grö"})
		return prefix + "*", some(func(word string) bool { return strings.HasPrefix(word, prefix) })
	case 1:
		suffix := pick(r, []string{"s", "lk", "77"})
		return "*" + suffix, some(func(word string) bool { return strings.HasSuffix(word, suffix) })
	case 2:
		return "%cart%", some(func(word string) bool { return word == "cat" || word == "car" })
	case 3:
		return `"` + a + " " + b + `"`, func(field []string) bool { return strings.Contains(" "+strings.Join(field, " ")+" ", " "+a+" "+b+" ") }
	default:
		return a, some(func(word string) bool { return stemOf(word) == stemOf(a) })
	}
}
