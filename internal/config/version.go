package config

import (
	"errors"
	"strconv"
	"strings"
)

// DefaultRedisVersion is the newest version of Redis whose data types HyperKV has all.
const DefaultRedisVersion = "7.4.0"

// judgedServers names the newest servers whose settings the table has.
const judgedServers = "Redis 8.8 and Valkey 9.1"

// NewerSettingAdvice tells how to go on with an unknown setting in a configuration that was written for another server.
const NewerSettingAdvice = "HyperKV knows the settings of " + judgedServers + "; remove a setting of a newer version or of a module"

// redisVersion is a version as clients parse it: major.minor.patch. Parts that are left out are 0. Each part
// fits a byte, because Lua's REDIS_VERSION_NUM has one byte for each.
type redisVersion struct{}

var errVersion = errors.New("argument must be a version such as 8.8.0")

func (redisVersion) describe() string { return "a version such as 8.8.0" }

func (redisVersion) parse(in input) (value, error) {
	parts := []string{"0", "0", "0"}
	given := strings.Split(in.text, ".")
	if len(given) > len(parts) {
		return value{}, errVersion
	}
	for i, part := range given {
		n, err := strconv.ParseUint(part, 10, 8)
		if err != nil {
			return value{}, errVersion
		}
		parts[i] = strconv.FormatUint(n, 10)
	}
	return value{strings.Join(parts, "."), 0}, nil
}
