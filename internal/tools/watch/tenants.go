package watch

import (
	"fmt"
	"net/url"
)

// tenants is the panel of the users and databases that have limits. There is no panel without any, or if INFO is refused.
func (w *Watcher) tenants() []Panel {
	v, _ := w.ask("INFO tenants")
	all := parseFields(v.Text(), "\r\n", ":").numbered("tenant")
	if len(all) == 0 {
		return nil
	}
	p := Panel{ID: "tenants", Title: "Tenants", Note: "use and limits on this server", Columns: []Column{
		data("Tenant"), numbers("Memory"), numbers("Connections"), numbers("Commands"), numbers("Limit per second"), numbers("Evicted keys"), numbers("Refusals"),
	}}
	if len(all) > listedRowsMax {
		p.Note, all = fmt.Sprintf("the first %d of %d", listedRowsMax, len(all)), all[:listedRowsMax]
	}
	for _, t := range all {
		name, _ := url.QueryUnescape(t["name"])
		perSecond := none
		if t.number("maxops") > 0 {
			perSecond = count(t.number("maxops"))
		}
		p.add(plain(t["kind"]+" "+name), useOfLimit(bytes, t.number("used_memory"), t.number("maxmemory")),
			useOfLimit(count, t.number("clients"), t.number("maxclients")), plain(count(t.number("commands"))), plain(perSecond),
			plain(count(t.number("evicted_keys"))),
			plain(count(t.number("rejected_writes")+t.number("rejected_connections")+t.number("rejected_commands"))))
	}
	return []Panel{p}
}

func useOfLimit(format func(float64) string, used, limit float64) Cell {
	if limit == 0 {
		return plain(format(used))
	}
	cell := plain(format(used) + " of " + format(limit))
	if used >= nearlyFull*limit {
		cell.Tone = Warn
	}
	return cell
}
