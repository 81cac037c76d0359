package users

import (
	"errors"
	"slices"
	"strconv"
	"strings"
)

const errDatabaseRange RuleError = "The provided database ID is out of range"

// AnyDatabase stands for a database that is not known, and which every selector allows.
const AnyDatabase = -1

// A Database is one that a command uses.
type Database struct {
	Number int
	// At is the argument that names the database, 0 for the selected database.
	At int
}

// setDatabases reads the list of a db= rule, which replaces the selector's earlier list.
func (s *selector) setDatabases(list string) error {
	var numbers []int
	for word := range strings.SplitSeq(list, ",") {
		number, err := strconv.ParseInt(word, 10, 32)
		switch {
		case errors.Is(err, strconv.ErrSyntax):
			return errSyntax
		case err != nil || number < 0:
			return errDatabaseRange
		}
		numbers = append(numbers, int(number))
	}
	slices.Sort(numbers)
	s.confined, s.databases = true, slices.Compact(numbers)
	return nil
}

// refusesDatabase reports whether the request uses a database that the selector does not allow, and which argument names it.
func (s *selector) refusesDatabase(q *Request) (at int, refuses bool) {
	if !s.confined {
		return 0, false
	}
	for _, database := range q.Databases {
		if !s.allowsDatabase(database.Number) {
			return database.At, true
		}
	}
	return 0, q.EveryDatabase
}

func (s *selector) allowsDatabase(number int) bool {
	_, listed := slices.BinarySearch(s.databases, number)
	return listed || !s.confined || number == AnyDatabase
}

// describeDatabases is the selector's databases as ACL GETUSER shows them.
func (s *selector) describeDatabases() string {
	if !s.confined {
		return "alldbs"
	}
	if len(s.databases) == 0 {
		return ""
	}
	numbers := make([]string, len(s.databases))
	for i, number := range s.databases {
		numbers[i] = strconv.Itoa(number)
	}
	return "db=" + strings.Join(numbers, ",")
}

// databaseRules leaves alldbs out, so that Redis can read the line of a user who has no database rules.
func (s *selector) databaseRules() []string {
	switch {
	case !s.confined:
		return nil
	case len(s.databases) == 0:
		return []string{"resetdbs"}
	}
	return []string{s.describeDatabases()}
}

// HasDatabaseRules reports whether a selector of the user is confined to some databases.
func (u *User) HasDatabaseRules() bool {
	return slices.ContainsFunc(u.selectors, func(s *selector) bool { return s.confined })
}

// Confined reports whether the user has database rules, and no selector that allows keys in all databases. A selector without
// keys, such as (+ping), or the user's own rules beside (db=1 ~* +@all), lifts no confinement.
func (u *User) Confined() bool {
	return u.HasDatabaseRules() && !slices.ContainsFunc(u.selectors, func(s *selector) bool { return !s.confined && (s.everyKey || len(s.keys) > 0) })
}

// AllowsCommand reports whether a selector of the user allows the command at a place of the catalogue, whatever it says of keys,
// channels and databases.
func (u *User) AllowsCommand(command int) bool {
	return slices.ContainsFunc(u.selectors, func(s *selector) bool { return s.commands.has(command) })
}

// NamesCommand reports whether a rule of the user grants a command by its full name or that of its container, not by a category.
func (u *User) NamesCommand(name string) bool {
	container, _, _ := strings.Cut(name, "|")
	return slices.ContainsFunc(u.selectors, func(s *selector) bool {
		return slices.Contains(s.rules, "+"+name) || slices.Contains(s.rules, "+"+container)
	})
}

// MayUseDatabase reports whether the user is not Confined, or a selector lists a database.
func (u *User) MayUseDatabase(number int) bool {
	return !u.Confined() || slices.ContainsFunc(u.selectors, func(s *selector) bool {
		_, listed := slices.BinarySearch(s.databases, number)
		return listed
	})
}

// Databases returns the databases that the user's selectors allow, in ascending order. confined is as Confined reports.
func (u *User) Databases() (numbers []int, confined bool) {
	if !u.Confined() {
		return nil, false
	}
	for _, s := range u.selectors {
		numbers = append(numbers, s.databases...)
	}
	slices.Sort(numbers)
	return slices.Compact(numbers), true
}

// SelectorDatabases describes the databases of each selector, in the order of Selectors.
func (u *User) SelectorDatabases() []string {
	all := make([]string, len(u.selectors))
	for i, s := range u.selectors {
		all[i] = s.describeDatabases()
	}
	return all
}
