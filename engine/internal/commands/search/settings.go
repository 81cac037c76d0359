package search

import (
	"slices"
	"strconv"
	"strings"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/glob"
	"hyperkv/internal/search/schema"
	"hyperkv/resp"
)

// An option is one of FT.CONFIG: a setting, or a fixed value that clients ask for.
type option struct{ name, setting, fixed string }

var options = []option{
	{name: "TIMEOUT", setting: "search_timeout"},
	{name: "DEFAULT_DIALECT", setting: "search_default_dialect"},
	{name: "ON_TIMEOUT", fixed: "fail"},
	{name: "MAXSEARCHRESULTS", fixed: strconv.Itoa(resultsMax)},
	{name: "MAXAGGREGATERESULTS", fixed: "unlimited"},
	{name: "MINPREFIX", fixed: "1"},
	{name: "CURSOR_MAX_IDLE", fixed: strconv.FormatInt(cursorIdleMax.Milliseconds(), 10)},
}

// FT.CONFIG GET option
func configGet(c *engine.Context) error {
	w, some := c.Reply, slices.DeleteFunc(slices.Clone(options), func(o option) bool { return !glob.MatchFold(c.Args[2], []byte(o.name)) })
	if w.Proto >= 3 {
		w.Map(len(some))
	} else {
		w.Array(len(some))
	}
	for _, o := range some {
		if o.setting != "" {
			o.fixed = c.Engine.Params.String(o.setting)
		}
		if w.Proto < 3 {
			w.Array(2)
		}
		w.BulkString(o.name)
		w.BulkString(o.fixed)
	}
	return nil
}

// FT.CONFIG SET option value
func configSet(c *engine.Context) error {
	at := slices.IndexFunc(options, func(o option) bool { return resp.WordIs(c.Args[2], o.name) })
	switch value := string(c.Args[3]); {
	case at < 0:
		return schema.Errorf("Invalid option")
	case options[at].setting != "":
		if err := c.Engine.Params.Set([]config.Pair{{Name: options[at].setting, Value: value}}); err != nil {
			return resp.Error(err.Error())
		}
	case !strings.EqualFold(value, options[at].fixed):
		return schema.Errorf("ERR %s is always %s", options[at].name, options[at].fixed)
	}
	return c.Reply.OK()
}
