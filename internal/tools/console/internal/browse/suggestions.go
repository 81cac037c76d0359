package browse

const suggestionsType = "trietype0"

// suggestionsPage has the best suggestions, or with a name the best that begin with it. No command pages through a dictionary.
func (r *reader) suggestionsPage() error {
	prefix := ""
	if len(r.names) > 0 {
		prefix = string(r.names[0])
	}
	v, err := r.do("FT.SUGGET", r.name, prefix, "MAX", itoa(r.count), "WITHPAYLOADS")
	for e := v.Elems; len(e) >= 2; e = e[2:] {
		r.Rows = append(r.Rows, []Cell{r.cell(e[0].Str), r.cell(e[1].Str)})
	}
	return err
}
