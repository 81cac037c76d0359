package users

import (
	"hyperkv/internal/config"
	"slices"
)

// Limits are the most that a user may use. Zero is no limit. Package users only keeps them: see engine/tenant.go.
type Limits = config.TenantLimits

const (
	errMemoryNeedsDatabases RuleError = "A user's memory is that of its databases, so maxmemory= needs db= for the user and for each selector"
	errDefaultConnections   RuleError = "Every connection begins as the default user: use the setting max_connections"
)

// Limits returns the user's limits.
func (u *User) Limits() Limits { return u.limits }

// checkLimits finds a limit that contradicts the user's other rules. The order of the rules does not matter, so it is called after
// the last one.
func (u *User) checkLimits() *Mistake {
	if u.limits.MemoryBytes > 0 {
		if slices.ContainsFunc(u.selectors, func(s *selector) bool { return !s.confined }) {
			return &Mistake{Limits{MemoryBytes: u.limits.MemoryBytes}.String(), errMemoryNeedsDatabases}
		}
	}
	if u.limits.Connections > 0 && u.name == DefaultName {
		return &Mistake{Limits{Connections: u.limits.Connections}.String(), errDefaultConnections}
	}
	return nil
}
