package config

import "strings"

// Shared are the settings that CONFIG SET has named, by their YAML keys, as far as they are a cluster's and not
// one node's.
func (p *Params) Shared() map[string]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	shared := map[string]string{}
	for k, e := range p.entries {
		if e.changed.Load() && !k.OfNode() {
			shared[k.Name] = e.shown()
		}
	}
	return shared
}

// Declines reports whether this node leaves a shared setting as it is: an older version may have shared one that is
// each node's own, or a value that this node's mode ignores.
func (p *Params) Declines(name, text string) bool {
	k := Lookup(name)
	return k != nil && (k.OfNode() || p.config.ignored(k, value{text: text}) != "")
}

// OfNode says that a setting is about a node's own files, addresses or process.
func (k *Key) OfNode() bool {
	return k.Immutable || k.Protected || k.Unlisted || k.Fixed != "" || k.Section == secTLS || k.Section == secLogs ||
		strings.Contains(k.Name, "_announce_") || k.Name == "bind_source_addr" || k.Name == "availability_zone" || k.Name == "pipeline_order" ||
		strings.HasPrefix(k.Name, "search_")
}
