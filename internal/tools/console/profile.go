package console

import (
	"context"

	"hyperkv/internal/tools/watch"
)

// listedDatabasesMax bounds the databases that the page offers.
const listedDatabasesMax = 1024

// A profile is what the page needs to know of its user, to begin where the user has permissions.
type profile struct {
	User string `json:"user"`
	// Databases is never empty. The browser and the command line begin in the first database.
	Databases []int `json:"databases"`
	// Monitors reports whether the overview has anything to show.
	Monitors bool `json:"monitors"`
}

func (s *session) profile(context.Context, struct{}) (profile, error) {
	return profile{watch.Printable(s.who.user), s.databases(), s.allows("INFO")}, nil
}

// databases returns those that the user may use, or else database 0.
func (s *session) databases() (usable []int) {
	count := s.console.server.Databases()
	own, confined := s.console.server.UserDatabases(s.who.user)
	if !confined {
		for n := range min(count, listedDatabasesMax) {
			usable = append(usable, n)
		}
	}
	for _, n := range own {
		if n < count && len(usable) < listedDatabasesMax {
			usable = append(usable, n)
		}
	}
	if len(usable) == 0 {
		return []int{0}
	}
	return usable
}
