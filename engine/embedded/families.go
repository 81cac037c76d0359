package embedded

import (
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/bitmap"
	"hyperkv/engine/connection"
	"hyperkv/engine/geo"
	"hyperkv/engine/hashes"
	"hyperkv/engine/hyperloglog"
	"hyperkv/engine/internal/bulkdel"
	"hyperkv/engine/internal/datatype"
	"hyperkv/engine/internal/search"
	_ "hyperkv/engine/internal/sketch" // declares its types
	"hyperkv/engine/keys"
	"hyperkv/engine/lists"
	"hyperkv/engine/pubsub"
	"hyperkv/engine/scripting"
	"hyperkv/engine/server"
	"hyperkv/engine/sets"
	"hyperkv/engine/sites"
	"hyperkv/engine/sorting"
	"hyperkv/engine/streams"
	"hyperkv/engine/strings"
	"hyperkv/engine/zsets"
)

// Families are all commands of HyperKV.
func Families() []engine.Family {
	return slices.Concat([]engine.Family{
		strings.Family,
		bitmap.Family,
		lists.Family,
		hashes.Family,
		sets.Family,
		zsets.Family,
		hyperloglog.Family,
		geo.Family,
		keys.Family,
		bulkdel.Family,
		sorting.Family,
		scripting.Family,
		streams.Family,
		pubsub.Family,
		sites.Family,
		server.Family,
		connection.Family,
		engine.Transactions,
	}, datatype.Families(), []engine.Family{search.Family})
}
