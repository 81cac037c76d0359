package engine

import (
	"slices"

	"hyperkv/engine/internal/users"
	"hyperkv/internal/config"
	"hyperkv/internal/topology"
)

// UserLevel is the feature level that a cluster needs to share a user. An older node would fail to read the user, and go on
// with the user's earlier rules.
func UserLevel(u *users.User) int {
	if u.HasNewerRules() {
		return topology.SecondLevel
	}
	return topology.FirstLevel
}

// LevelToSet is the feature level that Set needs. Invalid rules need the first level.
func (a *Accounts) LevelToSet(name string, rules []string) int {
	u := a.Rules().New(name)
	if account := a.Find(name); account != nil {
		u = account.User()
	}
	u, err := a.Rules().Change(u, rules)
	if err != nil {
		return topology.FirstLevel
	}
	return UserLevel(u)
}

// LevelToLoad is the feature level that Load needs. A file that cannot be loaded needs the first level.
func (a *Accounts) LevelToLoad() int {
	text, err := config.ReadText(a.file, userFileBytesMax)
	if err != nil {
		return topology.FirstLevel
	}
	if all, err := a.Rules().Read(a.file, string(text)); err == nil && slices.ContainsFunc(all, (*users.User).HasNewerRules) {
		return topology.SecondLevel
	}
	return topology.FirstLevel
}
