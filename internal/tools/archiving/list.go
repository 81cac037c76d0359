package archiving

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"text/tabwriter"

	"hyperkv/internal/quantity"
	"hyperkv/internal/tools/datatools"
)

// A Listed is a chain as List shows it.
type Listed struct {
	Backup     int           `json:"backup"`
	Source     string        `json:"source"`
	Increments int           `json:"increments"`
	Bytes      int64         `json:"bytes"`
	Restores   []ListedRange `json:"restores"`
	Dataset    string        `json:"dataset"`
	// Gaps are those of a partial backup.
	datatools.Gaps
}

// A ListedRange is a time of which each second can be restored.
type ListedRange struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// List says which seconds can be restored.
func (p *Place) List(ctx context.Context, asJSON bool) error {
	a, err := p.open(ctx)
	if err != nil {
		return err
	}
	all := []Listed{}
	for _, c := range a.Chains {
		l := Listed{Backup: c.Number, Source: c.Source, Increments: c.Increments, Bytes: c.Bytes, Dataset: c.Dataset, Gaps: gapsOf(&c)}
		for _, r := range c.Ranges {
			l.Restores = append(l.Restores, ListedRange{second(r.FromMillis), second(r.ToMillis)})
		}
		all = append(all, l)
	}
	if asJSON {
		return json.NewEncoder(p.Out).Encode(all)
	}
	table := tabwriter.NewWriter(p.Out, 0, 0, 2, ' ', 0)
	head := "BACKUP\tOF\tINCREMENTS\tSTORED"
	several := len(all) > 0 && lastOfOtherDataset(a.Chains, all[0].Dataset) != nil
	if several {
		head += "\tDATASET"
	}
	fmt.Fprintln(table, head+"\tRESTORES")
	for _, l := range all {
		row := fmt.Sprintf("%d\t%s\t%d\t%s", l.Backup, l.Source, l.Increments, quantity.Bytes(l.Bytes))
		if several {
			row += "\t" + shortID(l.Dataset)
		}
		for _, r := range l.Restores {
			if r.From == r.To {
				fmt.Fprintf(table, "%s\t%s\n", row, r.From)
			} else {
				fmt.Fprintf(table, "%s\teach second from %s to %s\n", row, r.From, r.To)
			}
			row = strings.Repeat("\t", strings.Count(head, "\t"))
		}
	}
	err = table.Flush()
	for _, c := range a.Chains {
		if c.Partial() {
			p.sayGaps(&c)
		}
	}
	return err
}
