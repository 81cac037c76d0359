package archiving

import (
	"context"
	"encoding/json"
	"fmt"
	"text/tabwriter"

	"hyperkv/internal/quantity"
	"hyperkv/persist/archive"
)

// A Listed is a chain as List shows it.
type Listed struct {
	Backup     int           `json:"backup"`
	Source     string        `json:"source"`
	Increments int           `json:"increments"`
	Bytes      int64         `json:"bytes"`
	Restores   []ListedRange `json:"restores"`
}

// A ListedRange is a time of which each second can be restored.
type ListedRange struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// List says which seconds can be restored.
func (p *Place) List(ctx context.Context, asJSON bool) error {
	a, err := archive.Open(ctx, p.Store, p.Key)
	if err != nil {
		return err
	}
	all := []Listed{}
	for _, c := range a.Chains {
		l := Listed{Backup: c.Number, Source: c.Source, Increments: c.Increments, Bytes: c.Bytes}
		for _, r := range c.Ranges {
			l.Restores = append(l.Restores, ListedRange{second(r.FromMillis), second(r.ToMillis)})
		}
		all = append(all, l)
	}
	if asJSON {
		return json.NewEncoder(p.Out).Encode(all)
	}
	table := tabwriter.NewWriter(p.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "BACKUP\tOF\tINCREMENTS\tSTORED\tRESTORES")
	for _, l := range all {
		row := fmt.Sprintf("%d\t%s\t%d\t%s", l.Backup, l.Source, l.Increments, quantity.Bytes(l.Bytes))
		for _, r := range l.Restores {
			if r.From == r.To {
				fmt.Fprintf(table, "%s\t%s\n", row, r.From)
			} else {
				fmt.Fprintf(table, "%s\teach second from %s to %s\n", row, r.From, r.To)
			}
			row = "\t\t\t"
		}
	}
	return table.Flush()
}
