package watch

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/resp"
)

// listedRowsMax bounds the rows of users and of channels.
const listedRowsMax = 200

// Files are the snapshots and the backup holds in a server's data directory.
type Files struct {
	Snapshots        []Snapshot // the newest first
	DamagedSnapshots int
	Backups          []Backup
}

// A Snapshot is one that is complete.
type Snapshot struct {
	Number, Keys uint64
	Bytes        int64
	Created      time.Time
}

// A Backup is an archive for which the server keeps its AOF.
type Backup struct {
	ID                 string
	LastRun, HeldUntil time.Time
	HeldBytesMax       int64
}

// page makes panels on the watcher's connection. An error means that the server was not reached.
func (w *Watcher) page(panels func() []Panel) ([]Panel, error) {
	if err := w.connect(); err != nil {
		return nil, err
	}
	made := panels()
	if err := w.broken; err != nil {
		w.Close()
		return nil, err
	}
	return made, nil
}

// Persistence describes the AOF, snapshots, backups and the storage backend. files is called only if the user may run INFO.
func (w *Watcher) Persistence(files func() Files) ([]Panel, error) {
	return w.page(func() []Panel {
		v, problem := w.ask("INFO", "persistence", "storage", "cluster")
		if problem != "" {
			return []Panel{{ID: "aof", Title: "Persistence", Problem: problem}}
		}
		info, f := parseFields(v.Text(), "\r\n", ":"), files()
		v, _ = w.ask("CONFIG GET", "appendfsync", "save") // a user who may not see them gets no such rows
		panels := []Panel{aofPanel(info, named(v, "appendfsync").Text()), savePanel(info, named(v, "save").Text())}
		if backend := info["storage_backend"]; backend != "" && backend != "memory" {
			panels = append(panels, storagePanel(info))
		}
		if info["cluster_enabled"] == "1" {
			return append(panels, Panel{ID: "backups", Title: "Backups", Empty: "A cluster keeps no record of its backups. See hyperkv backup --help."})
		}
		return append(panels, snapshotsPanel(f), backupsPanel(f))
	})
}

func properties(id, title string) Panel {
	return Panel{ID: id, Title: title, Columns: []Column{words(""), words("")}}
}

// property adds a row, unless it has no value.
func (p *Panel) property(name string, value Cell) {
	if value.Text != "" {
		p.add(plain(name), value)
	}
}

func outcome(status string) Cell {
	if status == "ok" {
		return toned("ok", Good)
	}
	return toned("failed: see the server log", Bad)
}

func ago(t time.Time) string { return span(time.Since(t).Seconds()) + " ago" }

func aofPanel(info fields, fsync string) Panel {
	p := properties("aof", "AOF")
	if info["cluster_enabled"] == "1" {
		p.Title, p.Note = "Raft log", "on this node"
	} else if info["aof_enabled"] != "1" {
		p.property("State", toned("off: a crash loses the writes since the last snapshot", Warn))
		return p
	}
	p.property("Last write", outcome(info["aof_last_write_status"]))
	p.property("fsync policy", plain(fsync))
	p.property("Size", plain(bytes(info.number("aof_current_size"))))
	p.property("Rewrites", plain(count(info.number("aof_rewrites"))))
	p.property("Delayed fsyncs", plain(count(info.number("aof_delayed_fsync"))))
	return p
}

func savePanel(info fields, savePoints string) Panel {
	p := properties("saving", "Snapshots")
	if info["rdb_bgsave_in_progress"] == "1" {
		p.property("Last result", toned("saving: "+percent(info.number("current_fork_perc")), Warn))
	} else {
		p.property("Last result", outcome(info["rdb_last_bgsave_status"]))
	}
	last := "none since the start"
	if info.number("rdb_saves") > 0 {
		last = ago(time.Unix(int64(info.number("rdb_last_save_time")), 0))
	}
	p.property("Last snapshot", plain(last))
	p.property("Changes since", plain(count(info.number("rdb_changes_since_last_save"))))
	p.property("Taken since start", plain(count(info.number("rdb_saves"))))
	p.property("Save points", plain(savePoints))
	return p
}

func storagePanel(info fields) Panel {
	p := properties("storage", "Storage backend")
	p.Note = Printable(info["storage_backend"])
	for name, value := range info {
		if fact, is := strings.CutPrefix(name, "storage_"); is && fact != "backend" {
			if strings.Contains(fact, "bytes") {
				value = bytes(info.number(name))
			}
			p.property(strings.ReplaceAll(fact, "_", " "), plain(value))
		}
	}
	slices.SortFunc(p.Rows, func(a, b []Cell) int { return cmp.Compare(a[0].Text, b[0].Text) })
	return p
}

func snapshotsPanel(f Files) Panel {
	p := Panel{ID: "snapshots", Title: "Snapshots on disk", Empty: "The data directory has no snapshot.",
		Columns: []Column{words("Number"), words("Taken"), numbers("Keys"), numbers("Size")}}
	if f.DamagedSnapshots > 0 {
		p.Note = fmt.Sprintf("%d more are damaged: run hyperkv check", f.DamagedSnapshots)
	}
	for _, s := range f.Snapshots {
		p.add(plain(fmt.Sprint(s.Number)), plain(ago(s.Created)), plain(count(float64(s.Keys))), plain(bytes(float64(s.Bytes))))
	}
	return p
}

func backupsPanel(f Files) Panel {
	p := Panel{ID: "backups", Title: "Backups", Note: "archives for point-in-time recovery",
		Empty:   "No archive backup is running. See hyperkv backup --help.",
		Columns: []Column{data("Hold"), words("Last run"), minor(numbers("AOF kept up to")), minor(numbers("Hold expires in"))}}
	for _, b := range f.Backups {
		p.add(plain(b.ID), plain(ago(b.LastRun)), plain(bytes(float64(b.HeldBytesMax))), plain(span(time.Until(b.HeldUntil).Seconds())))
	}
	return p
}

// texts copies the elements of an array.
func texts(v resp.Value) (all []string) {
	for _, e := range v.Elems {
		all = append(all, e.Text())
	}
	return all
}

// firstRows sorts names, keeps those that a panel shows, and notes in the panel if there are more.
func firstRows(p *Panel, names []string) []string {
	if slices.Sort(names); len(names) > listedRowsMax {
		p.Note = fmt.Sprintf("the first %d of %d", listedRowsMax, len(names))
	}
	return names[:min(len(names), listedRowsMax)]
}

// Users lists the ACL users, without their password hashes, the tenants if there are any, and the ACL log.
func (w *Watcher) Users() ([]Panel, error) {
	return w.page(func() []Panel { return slices.Concat([]Panel{w.users()}, w.tenants(), []Panel{w.denials()}) })
}

func (w *Watcher) users() Panel {
	v, problem := w.ask("ACL USERS")
	p := Panel{ID: "users", Title: "Users", Problem: problem,
		Columns: []Column{data("User"), words("State"), words("Passwords"), data("Commands"), data("Keys"), data("Channels")}}
	for _, name := range firstRows(&p, texts(v)) {
		u, problem := w.ask("ACL GETUSER", name)
		if p.Problem = problem; problem != "" {
			break
		}
		if u.Null { // deleted meanwhile
			continue
		}
		flags, state := texts(named(u, "flags")), toned("disabled", Warn)
		passwords := plain(strconv.Itoa(len(named(u, "passwords").Elems)))
		if slices.Contains(flags, "on") {
			state = toned("enabled", Good)
		}
		if slices.Contains(flags, "nopass") {
			passwords = toned("not required", Warn)
		}
		rule := func(of resp.Value, name string) Cell { return plain(cmp.Or(named(of, name).Text(), none)) }
		keys := func(of resp.Value) Cell {
			cell := rule(of, "keys")
			if databases := named(of, "databases"); databases.Text() != "alldbs" && slices.Contains(texts(of), "databases") {
				cell = plain(cell.Text + " " + cmp.Or(databases.Text(), "resetdbs"))
			}
			return cell
		}
		p.add(plain(name), state, passwords, rule(u, "commands"), keys(u), rule(u, "channels"))
		for _, selector := range named(u, "selectors").Elems {
			p.add(plain(""), plain("selector"), plain(""), rule(selector, "commands"), keys(selector), rule(selector, "channels"))
		}
	}
	return p
}

func (w *Watcher) denials() Panel {
	v, problem := w.ask("ACL LOG", "20")
	p := Panel{ID: "denials", Title: "ACL log", Note: "denied logins and commands, latest first", Problem: problem, Empty: "Nothing has been denied.",
		Columns: []Column{data("User"), words("Reason"), data("Object"), numbers("Count"), numbers("Ago"), minor(words("Client"))}}
	for _, e := range v.Elems {
		from := parseFields(named(e, "client-info").Text(), " ", "=")["addr"]
		p.add(plain(named(e, "username").Text()), plain(named(e, "reason").Text()), plain(named(e, "object").Text()), plain(count(amount(named(e, "count")))),
			plain(span(time.Since(time.UnixMilli(named(e, "timestamp-last-updated").Int)).Seconds())), plain(from))
	}
	return p
}

// Channels lists the pub/sub channels that have subscribers on this server.
func (w *Watcher) Channels() ([]Panel, error) {
	return w.page(func() []Panel {
		p := Panel{ID: "channels", Title: "Channels", Empty: "No channel has a subscriber on this server.", Columns: []Column{data("Channel"), words("Kind"), bars("Subscribers")}}
		patterns, _ := w.ask("PUBSUB NUMPAT")
		p.Note = fmt.Sprintf("with subscribers on this server; pattern subscriptions: %d", patterns.Int)
		for _, kind := range [][3]string{{"channel", "CHANNELS", "NUMSUB"}, {"shard channel", "SHARDCHANNELS", "SHARDNUMSUB"}} {
			v, listProblem := w.ask("PUBSUB " + kind[1])
			v, countProblem := w.ask("PUBSUB "+kind[2], firstRows(&p, texts(v))...)
			p.Problem = cmp.Or(p.Problem, listProblem, countProblem)
			for i := 0; i < len(v.Elems); i += 2 {
				n := amount(element(v, i+1))
				p.add(plain(v.Elems[i].Text()), plain(kind[0]), bar(count(n), n))
			}
		}
		p.scaleBars()
		return []Panel{p}
	})
}
