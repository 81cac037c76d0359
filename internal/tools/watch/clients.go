package watch

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/client"
)

const (
	// clientsPerSecond is how many lines of CLIENT LIST a second may cost: a long list is asked for less often.
	clientsPerSecond = 500
	// clientsListedMax is up to how many clients it is asked for at all, and clientRowsMax how many are shown.
	clientsListedMax = 20_000
	clientRowsMax    = 50
	slowRowsMax      = 10
	// slowEntriesRead is more than are shown, because a Redis or an older HyperKV logs the watchers' own commands.
	slowEntriesRead = 64
	// slowBytesMax is where the words of a slow command are cut.
	slowBytesMax = 400
)

// A clientList is the last CLIENT LIST.
type clientList struct {
	at       time.Time
	commands map[string]float64 // by the ID of a client
	panel    Panel
}

func (w *Watcher) clientPanel(info fields) Panel {
	last, now := w.clients, time.Now()
	elapsed := now.Sub(last.at).Seconds()
	if elapsed < float64(len(last.commands))/clientsPerSecond {
		return last.panel
	}
	p := Panel{ID: "clients", Title: "Clients", Columns: []Column{data("Client"), minor(data("Name")), minor(words("User")), minor(words("State")),
		words("Last command"), bars("Calls/s"), minor(numbers("Memory")), minor(numbers("Output buffer")), minor(numbers("Idle")), minor(numbers("Age"))}}
	if info.number("connected_clients") > clientsListedMax {
		p.Problem = fmt.Sprintf("The list is not refreshed for more than %d clients. Run CLIENT LIST instead.", clientsListedMax)
		return p
	}
	v, problem := w.ask("CLIENT LIST")
	type listed struct {
		fields
		id, rate float64
	}
	var all []listed
	commands := map[string]float64{}
	for line := range strings.Lines(v.Text()) {
		f := parseFields(strings.TrimSpace(line), " ", "=")
		commands[f["id"]] = f.number("tot-cmds")
		c := listed{f, f.number("id"), share(f.number("tot-cmds"), max(f.number("age"), 1))}
		if before, known := last.commands[f["id"]]; known {
			c.rate = share(max(f.number("tot-cmds")-before, 0), elapsed)
		}
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b listed) int { return cmp.Or(cmp.Compare(b.rate, a.rate), cmp.Compare(a.id, b.id)) })
	if p.Problem, p.Note = problem, "busiest first"; len(all) > clientRowsMax {
		p.Note = fmt.Sprintf("the %d busiest of %d", clientRowsMax, len(all))
	}
	for _, c := range all[:min(len(all), clientRowsMax)] {
		unread := plain(bytes(c.number("omem")))
		if c.number("omem") >= 1<<20 {
			unread.Tone = Warn
		}
		p.add(plain(c.fields["addr"]), plain(cmp.Or(c.fields["name"], c.fields["lib-name"], none)), plain(c.fields["user"]), plain(clientState(c.fields["flags"])),
			plain(strings.Replace(commandName(c.fields["cmd"]), "NULL", none, 1)), bar(rate(c.rate), c.rate), plain(bytes(c.number("tot-mem"))), unread,
			plain(span(c.number("idle"))), plain(span(c.number("age"))))
	}
	p.scaleBars()
	w.clients = clientList{now, commands, p}
	return p
}

// clientState is the flag that says most.
func clientState(flags string) string {
	for i, state := range []string{"replica", "primary", "monitor", "subscriber", "blocked", "in MULTI"} {
		if strings.Contains(flags, "SMOPbx"[i:i+1]) {
			return state
		}
	}
	return none
}

func (w *Watcher) slow(info fields) Panel {
	v, problem := w.ask("SLOWLOG GET", strconv.Itoa(slowEntriesRead))
	p := Panel{ID: "slow", Title: "Slow commands", Note: "latest first", Problem: problem, Empty: "No command has taken longer than slowlog_log_slower_than.",
		Columns: []Column{data("Command"), bars("Duration"), numbers("Ago"), minor(words("Client"))}}
	now := cmp.Or(info.number("server_time_usec")/1e6, float64(time.Now().Unix()))
	for _, entry := range v.Elems {
		if element(entry, 5).Text() == client.WatcherName || len(p.Rows) == slowRowsMax {
			continue
		}
		command := ""
		for _, arg := range element(entry, 3).Elems {
			if len(command) > slowBytesMax {
				command += " …"
				break
			}
			command += " " + word(arg.Text())
		}
		took := amount(element(entry, 2))
		p.add(Cell{Text: strings.TrimPrefix(command, " ")}, bar(micros(took), took), plain(span(now-amount(element(entry, 1)))),
			plain(cmp.Or(element(entry, 5).Text(), element(entry, 4).Text())))
	}
	p.scaleBars()
	return p
}
