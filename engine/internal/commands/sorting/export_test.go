package sorting

// How SORT finds its keys, and whether its patterns lead to others.
var (
	FindKeys       = findKeys
	LeadsElsewhere = leadsElsewhere
)

// SortPart sorts what LIMIT lets through.
func SortPart[T any](all []T, from, to int, compare func(a, b T) int) {
	sortPart(all, from, to, compare)
}
