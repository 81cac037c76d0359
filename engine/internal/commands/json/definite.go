package json

import (
	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/commands/json/jsonpath"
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
				path = document.AppendElementPath(path, int(rank))
			} else {
				path = document.AppendMemberPath(path, name)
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
