package config

import (
	"regexp"
	"strings"
)

// backendName is the value of storage_backend. Which there are is known to the program that opens one.
type backendName struct{}

var backendNamePattern = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,63}$`)

func (backendName) describe() string {
	return "memory, lmdb, rocksdb, external, or the name of a backend of your own"
}

func (s backendName) parse(in input) (value, error) {
	name := strings.ToLower(in.text)
	if !backendNamePattern.MatchString(name) {
		return value{}, plain("want %s", s.describe())
	}
	return value{name, 0}, nil
}
