package document

import "strconv"

// AppendMemberPath extends a definite JSONPath by a member, in a syntax that Redis reads too.
func AppendMemberPath(path, name []byte) []byte {
	path = append(path, '[', '"')
	for _, c := range name {
		if c == '"' || c == '\\' {
			path = append(path, '\\')
		}
		path = append(path, c)
	}
	return append(path, '"', ']')
}

// AppendElementPath extends a definite JSONPath by an element.
func AppendElementPath(path []byte, rank int) []byte {
	return append(strconv.AppendInt(append(path, '['), int64(rank), 10), ']')
}
