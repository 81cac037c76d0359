package jsonpath

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/internal/json/packed"
)

// BenchmarkLargeObject finds or replaces one member among 100,000.
func BenchmarkLargeObject(b *testing.B) {
	const count = 100_000
	var members []string
	var paths [][]byte
	for i := range count {
		members = append(members, fmt.Sprintf(`"m%012d":"sixteen of bytes"`, i))
		paths = append(paths, fmt.Appendf(nil, "$.m%012d", i*7919%count))
	}
	d, value := open(b, "{"+strings.Join(members, ",")+"}"), packed.AppendString(nil, []byte("bytes of sixteen"))
	for _, sets := range []bool{false, true} {
		b.Run(fmt.Sprint("sets=", sets), func(b *testing.B) {
			var p Path
			var s Search
			for i := 0; b.Loop(); i++ {
				_ = p.Parse(paths[i%count])
				s.Begin(d, true)
				if matches, _ := s.run(&p, sets); sets {
					d.Apply([]document.Edit{document.Set(s.Location(matches[0]), value)})
				}
				s.End()
			}
		})
	}
}
