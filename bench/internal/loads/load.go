package loads

import (
	"fmt"
	"slices"
	"strings"
)

// A Load is one kind of request on one Dataset.
type Load struct {
	// Name is the command, what sets this use of it apart, and the name of the Dataset.
	Name string
	// Family is the group of commands that the load belongs to. A main path has none.
	Family  string
	Dataset Dataset
	Kind    Kind
	// Commands are sent in order, and together are one request.
	Commands []string
	// Pipeline is how many requests a connection has in flight.
	Pipeline int
	// Connections is 0 for the number that the sweep is given.
	Connections int
	// Rate is how many requests are due in a second; 0 for as many as the server takes.
	Rate float64
	// Reconnects gives each request a connection of its own.
	Reconnects bool
	Server     Server
	// Main says that it is one of the main paths, which do not count towards the mean of all commands.
	Main bool
}

// A Server says how the servers of a Load differ from one with two shards and no AOF.
type Server struct {
	Shards  int
	Fsync   string // turns the AOF on
	Replica bool
	// Cluster is three copies of each key: three nodes with default settings, or three primaries with two replicas each.
	Cluster bool
}

// A Kind says what a Load does to its Dataset, and so how often that has to be built.
type Kind uint8

const (
	// Reads draws items at random, and leaves the Dataset as it is.
	Reads Kind = iota
	// Changes draws items at random, and can go on for ever.
	Changes
	// Adds builds the Dataset from nothing in each turn, with items that are drawn from far more numbers.
	Adds
	// UsesItems walks over the items, and can use each only once. Each turn gets a new Dataset.
	UsesItems
	// UsesKeys is UsesItems for whole keys.
	UsesKeys
)

// A Dataset is keys with equally many items.
type Dataset struct {
	Name        string
	Keys, Items int
	ValueBytes  int // of __data__; 0 is 32
	// SpreadBytes is by how much a value may be shorter or longer.
	SpreadBytes int
	// The commands that build it, in this order. First is run for each key.
	First, PerItem, PerKey, Once []string
}

// Dump stands for what the server under load answers to DUMP FirstKey.
const Dump, FirstKey = "__dump__", "key:000000000000"

// The three sizes of collections. Commands that take a whole collection use the first two.
const (
	smallItems, mediumItems, largeItems = 10, 1000, 100_000
	// itemsInAll is the size of most datasets, and so the most requests in a turn that uses items up.
	itemsInAll = 100_000
)

// Scaled returns the Dataset with a multiple of its keys, or of the items of its only key.
func (d Dataset) Scaled(factor float64) Dataset {
	scale := func(n, least int) int { return max(int(float64(n)*factor), min(n, least)) }
	if d.Keys > 1 {
		d.Keys = scale(d.Keys, 4)
	} else {
		d.Items = scale(d.Items, mediumItems)
	}
	return d
}

// All returns the loads in the order in which they run.
func All() []Load {
	return slices.Concat(mainPaths(), stringLoads().of("strings"), bitmapLoads().of("bitmaps"), hyperLogLogLoads().of("HyperLogLogs"),
		hashLoads().of("hashes"), listLoads().of("lists"), setLoads().of("sets"), sortedSetLoads().of("sorted sets"), geoLoads().of("geo"),
		streamLoads().of("streams"), jsonLoads().of("JSON"), searchLoads().of("search"), suggestionLoads().of("suggestions"),
		sketchLoads().of("filters and sketches"), keyLoads().of("keys"), serverLoads().of("server"))
}

// collections returns a Dataset of collections of a type, which a command fills item by item.
func collections(typeName string, items int, add string) Dataset {
	return Dataset{Name: fmt.Sprint(typeName, " of ", items), Keys: itemsInAll / items, Items: items, PerItem: []string{add}}
}

// alike returns a Dataset in which all keys have the same members.
func alike(name string, keys int, commands ...string) Dataset {
	return Dataset{Name: name, Keys: keys, Items: 1, PerKey: commands}
}

// series repeats a format for the numbers from first up to end.
func series(format string, first, end int) string {
	var text strings.Builder
	for i := first; i < end; i++ {
		fmt.Fprintf(&text, " "+format, i)
	}
	return text.String()
}

// A table collects loads.
type table []Load

// add adds loads in pipelines of 16. A row is "COMMAND args", or "name = COMMAND args; COMMAND args".
func (t *table) add(d Dataset, kind Kind, rows ...string) {
	for _, row := range rows {
		name, commands, named := strings.Cut(row, " = ")
		if !named {
			name, commands = strings.Fields(row)[0], row
		}
		if kind == Adds {
			name += " adding"
		}
		if d.Name != "" {
			name += ", " + d.Name
		}
		*t = append(*t, Load{Name: name, Dataset: d, Kind: kind, Commands: strings.Split(commands, "; "), Pipeline: 16})
	}
}

// of sets the Family of all loads.
func (t table) of(family string) table {
	for i := range t {
		t[i].Family = family
	}
	return t
}

// Times in the year 2100.
const farSeconds, farMillis = "4102444800", "4102444800000"
