package config

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// TenantLimits are the most that a user or a database may use. Zero is no limit.
type TenantLimits struct {
	MemoryBytes, Connections, CommandsPerSecond int64
}

// commandsPerSecondMax keeps the nanoseconds of a rate limiter within 64 bits.
const commandsPerSecondMax = 100_000_000

// Set reads a word such as maxmemory=100mb, as ACL rules and database_limits have it. known is false for a word of another kind.
func (l *TenantLimits) Set(word string) (known bool, err error) {
	name, text, assigns := strings.Cut(strings.ToLower(word), "=")
	count := func(to *int64, most int64) (bool, error) {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 || n > most {
			return true, plain("%s takes a whole number from 0 to %d", name, most)
		}
		*to = n
		return true, nil
	}
	switch {
	case !assigns:
	case name == "maxmemory":
		n, ok := ParseBytes(text)
		if !ok || text == "" || text[0] < '0' || text[0] > '9' || n > math.MaxInt64/4 {
			return true, plain("maxmemory takes a size such as 100mb")
		}
		l.MemoryBytes = n
		return true, nil
	case name == "maxclients":
		return count(&l.Connections, math.MaxInt32)
	case name == "maxops":
		return count(&l.CommandsPerSecond, commandsPerSecondMax)
	}
	return false, nil
}

// String returns the words that Set reads, for the limits that are not zero.
func (l TenantLimits) String() string {
	var words []string
	add := func(name string, n int64) {
		if n > 0 {
			words = append(words, name+"="+strconv.FormatInt(n, 10))
		}
	}
	add("maxmemory", l.MemoryBytes)
	add("maxclients", l.Connections)
	add("maxops", l.CommandsPerSecond)
	return strings.Join(words, " ")
}

// ParseDatabaseLimits reads a value of database_limits: "db=1 maxmemory=100mb db=2,3 maxops=1000". Each database of a list gets
// limits of its own. A database without any limit is left out.
func ParseDatabaseLimits(text string) (map[int]TenantLimits, error) {
	all := map[int]TenantLimits{}
	var databases []int
	for word := range strings.FieldsSeq(text) {
		if list, isList := strings.CutPrefix(strings.ToLower(word), "db="); isList {
			databases = nil
			for digits := range strings.SplitSeq(list, ",") {
				number, err := strconv.ParseUint(digits, 10, 31)
				if err != nil {
					return nil, plain("%.64q does not list database numbers, as db=1,2 does", word)
				}
				databases = append(databases, int(number))
			}
			continue
		}
		if len(databases) == 0 {
			return nil, plain("%.64q needs a database before it, as in db=1 maxmemory=100mb", word)
		}
		for _, number := range databases {
			limits := all[number]
			if known, err := limits.Set(word); err != nil {
				return nil, err
			} else if !known {
				return nil, plain("%.64q is none of db=, maxmemory=, maxclients= and maxops=", word)
			}
			all[number] = limits
		}
	}
	maps.DeleteFunc(all, func(_ int, l TenantLimits) bool { return l == TenantLimits{} })
	return all, nil
}

// databaseLimits is the syntax of database_limits.
type databaseLimits struct{}

func (databaseLimits) describe() string {
	return "db=NUMBER followed by any of maxmemory=SIZE, maxclients=COUNT and maxops=COUNT, repeated"
}

func (databaseLimits) parse(in input) (value, error) {
	all, err := ParseDatabaseLimits(in.text)
	var words []string
	for _, number := range slices.Sorted(maps.Keys(all)) {
		words = append(words, "db="+strconv.Itoa(number), all[number].String())
	}
	return value{text: strings.Join(words, " ")}, err
}

// What the server log and the doctor say of tenants beside a default user that is open.
const (
	OpenDefaultWarning = "users have db= rules or limits, but the user default needs no password, so they can escape by RESET or by not logging in"
	OpenDefaultRemedy  = "set auth_password, or switch the user default off"
)
