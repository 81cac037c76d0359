package main

import (
	"errors"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// A serverURL is what redis-cli takes behind -u. Parts that it leaves out are empty.
type serverURL struct {
	secure                     bool
	user, password, host, port string
	database                   int
	// hasPassword and hasDatabase tell an empty password and database 0 from none.
	hasPassword, hasDatabase bool
}

// decisiveOption matches the options of client libraries that say where a command goes, or as whom. Others are ignored.
var decisiveOption = regexp.MustCompile(`(?i)(^|[&;])(db|database|user|username|pass|password|host|port|ssl|tls)=`)

// parseServerURL reads a URL as redis-cli does: a login without a colon is a password, and a password
// may have # or / unescaped, which net/url refuses. No error repeats a part of the URL.
func parseServerURL(text string) (u serverURL, err error) {
	scheme, rest, _ := strings.Cut(text, "://")
	switch strings.ToLower(scheme) {
	case "redis", "valkey":
	case "rediss", "valkeys":
		u.secure = true
	default:
		return u, errors.New("a URL is written redis://[[USER:]PASSWORD@]HOST[:PORT], or rediss://... for TLS")
	}
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		user, password, both := strings.Cut(rest[:at], ":")
		if !both {
			user, password = "", user
		}
		if u.user, err = url.PathUnescape(user); err == nil {
			u.password, err = url.PathUnescape(password)
		}
		if err != nil {
			return u, errors.New("the login in the URL has a % without two hexadecimal digits: write % as %25")
		}
		rest, u.hasPassword = rest[at+1:], u.user != "" || u.password != ""
	}
	rest, options, _ := strings.Cut(rest, "?")
	if decisiveOption.MatchString(options) {
		return u, errors.New("options behind ? are not read: write the login, the database and TLS as in rediss://USER:PASSWORD@HOST:PORT/DATABASE")
	}
	rest, database, _ := strings.Cut(rest, "/")
	if u.hasDatabase = database != ""; u.hasDatabase {
		if u.database, err = strconv.Atoi(database); err != nil || u.database < 0 {
			return u, errors.New("the path of the URL is not the number of a database")
		}
	}
	host, port, err := net.SplitHostPort(rest)
	if err != nil { // no port
		host = strings.TrimSuffix(strings.TrimPrefix(rest, "["), "]")
	}
	if u.host, err = host, nil; port != "" {
		u.port, err = parsePort(port)
	}
	return u, err
}
