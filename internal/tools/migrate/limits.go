package migrate

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/config"
)

// A HyperKV may limit the user or the databases that an import writes to (docs/tenants.md).

// ratePause is how long to wait after RATELIMIT, which says that a command has not run.
const ratePause = 20 * time.Millisecond

func isRateLimit(err error) bool { return err != nil && replyCode(err) == "RATELIMIT" }

var (
	rateInInfo        = regexp.MustCompile(`,maxops=[1-9]`)
	connectionsInInfo = regexp.MustCompile(`,maxclients=[1-9]`)
)

// askLimits finds out which kinds of limits a HyperKV has.
func (s *Server) askLimits() {
	info, _ := runCommand(s.conn, "INFO", "tenants") // a broken connection fails the next command too
	s.mayLimitRate, s.limitsConnections = rateInInfo.Match(info.Str), connectionsInInfo.Match(info.Str)
}

// putOff keeps a command for repeatLimited if the rate limit has refused it, and reports whether it has kept the command. When keys
// are replaced, the commands behind a refused one are kept too, so that the last value of a key stays the last.
func (s *Server) putOff(p pending, refusal error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	again := p.command != nil && (isRateLimit(refusal) || refusal == nil && s.replace && len(s.limited) > 0)
	if again {
		s.limited = append(s.limited, p)
	}
	return again
}

func (s *Server) isLimited() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.limited) > 0
}

// repeatLimited waits for all replies, and sends the commands of putOff again, one at a time.
func (s *Server) repeatLimited() error {
	if _, err := s.roundTrip(nil); err != nil {
		return err
	}
	s.mu.Lock()
	limited := s.limited
	s.limited = nil
	s.mu.Unlock()
	for _, p := range limited {
		v, err := s.roundTrip(p.command)
		if err != nil {
			return err
		}
		s.judge(p, v)
	}
	return s.failure()
}

// sendPiece sends one of the commands that build a key. None may overtake another that the rate limit has refused.
func (s *Server) sendPiece(key, command []byte) error {
	p := aboutKey(key)
	if !s.mayLimitRate {
		return s.enqueue(p, command)
	}
	v, err := s.roundTrip(command)
	if p.database = s.database; err == nil {
		s.judge(p, v)
	}
	return s.failure()
}

// CheckRoom returns an error if so many bytes, by database, are more than the maxmemory of a tenant. Limits that the user may not
// read are not checked.
func (s *Survey) CheckRoom(ctx context.Context, bytes map[int]int64) error {
	if !s.own {
		return nil
	}
	c, err := dial(ctx, s.address)
	if err != nil {
		return err
	}
	defer c.Close()
	tooMuch := func(need, limit int64, tenant string) error {
		return fmt.Errorf("%s: the keys take %d bytes or more, and maxmemory of %s is %d: raise that limit", s.address.Host, need, tenant, limit)
	}
	if setting, _ := runCommand(c, "CONFIG", "GET", "database-limits"); len(setting.Elems) == 2 {
		all, _ := config.ParseDatabaseLimits(setting.Elems[1].Text())
		for number, limits := range all {
			if limits.MemoryBytes > 0 && bytes[number] > limits.MemoryBytes {
				return tooMuch(bytes[number], limits.MemoryBytes, "database "+strconv.Itoa(number))
			}
		}
	}
	users, _ := runCommand(c, "ACL", "LIST")
	for _, line := range users.Elems {
		name, rules, _ := strings.Cut(strings.TrimPrefix(line.Text(), "user "), " ")
		if need, limit := needOfUser(rules, bytes); limit > 0 && need > limit {
			return tooMuch(need, limit, "user "+name)
		}
	}
	return nil
}

// needOfUser returns how many of the bytes go to the databases of a user with these rules, and the user's maxmemory.
func needOfUser(rules string, bytes map[int]int64) (need, limit int64) {
	var limits config.TenantLimits
	counted := map[int]bool{}
	for rule := range strings.FieldsSeq(rules) {
		list, isList := strings.CutPrefix(rule, "db=")
		if !isList {
			_, _ = limits.Set(rule) // most rules are no limits
			continue
		}
		for digits := range strings.SplitSeq(list, ",") {
			if number, err := strconv.Atoi(digits); err == nil && !counted[number] {
				need, counted[number] = need+bytes[number], true
			}
		}
	}
	return need, limits.MemoryBytes
}
