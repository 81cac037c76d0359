package embedded

import (
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/bitmap"
	"hyperkv/engine/internal/commands/bulkdel"
	"hyperkv/engine/internal/commands/connection"
	"hyperkv/engine/internal/commands/geo"
	"hyperkv/engine/internal/commands/hashes"
	"hyperkv/engine/internal/commands/hyperloglog"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/lists"
	"hyperkv/engine/internal/commands/pubsub"
	"hyperkv/engine/internal/commands/scripting"
	"hyperkv/engine/internal/commands/search"
	"hyperkv/engine/internal/commands/sets"
	"hyperkv/engine/internal/commands/sites"
	_ "hyperkv/engine/internal/commands/sketch" // declares its types
	"hyperkv/engine/internal/commands/sorting"
	"hyperkv/engine/internal/commands/streams"
	"hyperkv/engine/internal/commands/strings"
	"hyperkv/engine/internal/commands/zsets"
	"hyperkv/engine/internal/datatype"
	"hyperkv/engine/server"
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
