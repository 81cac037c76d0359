package json

import (
	"strconv"

	"hyperkv/engine/internal/json/jsonpath"
	"hyperkv/internal/json/packed"
)

// definitePaths returns for each located match a path that selects only that match, in a syntax that Redis reads too.
func (r *request) definitePaths(matches []jsonpath.Match) ([][]byte, error) {
	paths := make([][]byte, len(matches))
	for i, m := range matches {
		path, v := []byte{'$'}, r.doc.Root()
		for _, rank := range r.search.Location(m)[1:] {
			children := r.search.Children(v, int(rank))
			name, child := children.Next()
			if v.Kind() == packed.Array {
				path = append(strconv.AppendInt(append(path, '['), int64(rank), 10), ']')
			} else {
				path = append(appendQuoted(append(path, '['), name), ']')
			}
			v = child
		}
		if err := r.search.Spend(len(path)); err != nil {
			return nil, err
		}
		if paths[i] = path; len(path) > jsonpath.BytesMax {
			return nil, errPathSize
		}
	}
	return paths, nil
}

func appendQuoted(dst, name []byte) []byte {
	dst = append(dst, '"')
	for _, c := range name {
		if c == '"' || c == '\\' {
			dst = append(dst, '\\')
		}
		dst = append(dst, c)
	}
	return append(dst, '"')
}
