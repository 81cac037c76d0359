package browse

import "hyperkv/resp"

// summaries has the command that describes a value, for the types whose items cannot be read back. Each answers names and numbers.
var summaries = map[string]string{
	"MBbloom--": "BF.INFO", "MBbloomCF": "CF.INFO", "CMSk-TYPE": "CMS.INFO", "TopK-TYPE": "TOPK.INFO", "TDIS-TYPE": "TDIGEST.INFO",
}

// summaryPage has a row for each name and number.
func (r *reader) summaryPage(command string) error {
	v, err := r.do(command, r.name)
	for e := v.Elems; len(e) >= 2; e = e[2:] {
		value := e[1].Str
		if e[1].Kind == resp.KindInt {
			value = []byte(itoa(e[1].Int))
		}
		r.Rows = append(r.Rows, []Cell{r.cell(e[0].Str), r.cell(value)})
	}
	return err
}
