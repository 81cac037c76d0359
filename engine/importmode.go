package engine

// In import mode a tool replays the writes of another server here. That server decides when its keys expire and which it evicts,
// and the tool sends the deletions. So, while import-mode is on:
//
//   - no key is deleted because of its TTL, except by a write of an ordinary client. Such a client reads the key as missing;
//   - for a client that has sent CLIENT IMPORT-SOURCE ON no key has expired, as for the primary of a replica;
//   - no key is evicted: at max_memory writes are refused.

// followImportMode applies import-mode, now and whenever it changes.
func (e *Engine) followImportMode() {
	apply := func(value string) error {
		switch on := e.meansImportMode(value); {
		case e.Shards.Importing.Swap(on) == on:
		case on:
			e.Shards.ExpiryHeld.Add(1)
		default:
			e.Shards.ExpiryHeld.Add(-1)
		}
		return nil
	}
	_ = apply(e.Params.String("import-mode")) // it cannot fail
	e.Params.OnChange("import-mode", apply)
}

// meansImportMode reports whether a value of import-mode turns the mode on. A cluster and a site ignore the setting.
func (e *Engine) meansImportMode(value string) bool {
	return value == "yes" && !e.Shards.KeepsLedger()
}

// InImportMode reports whether import-mode is in force.
func (e *Engine) InImportMode() bool { return e.Shards.Importing.Load() }

// SetImportSource is CLIENT IMPORT-SOURCE. It has an effect only while the server is in import mode.
func (s *Session) SetImportSource(on bool) {
	s.client.ImportSource = on
	s.setFlag(flagImportSource, on)
}
