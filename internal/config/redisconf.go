package config

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"hyperkv/resp"
)

// RedisConf is a configuration file of Redis, with the files that it includes.
type RedisConf struct {
	path       string
	directives []directive
	mistakes   Mistakes // what a redis-server would not start with
	files      int
}

// A directive is a line of the file.
type directive struct {
	name string // in lower case
	args []string
	at   Origin
}

// includesMax bounds how many files one file may lead to.
const includesMax = 100

// foreignDirectives are those of Redis that are no parameters of CONFIG.
var foreignDirectives = []string{"include", "loadmodule", "rename-command", "sentinel"}

// IsRedisConf says whether a file is a configuration of Redis. Its name need not end in .conf.
func IsRedisConf(path string) bool {
	if strings.EqualFold(filepath.Ext(path), ".conf") {
		return true
	}
	text, err := readText(path)
	return err == nil && isRedisConf(path, text)
}

// isRedisConf looks for lines such as "port 6379"; in YAML it would be "port: 6379".
func isRedisConf(path string, text []byte) bool {
	ours, theirs := 0, 0
	for line := range bytes.Lines(text) {
		name, value, spaced := strings.Cut(strings.ReplaceAll(string(bytes.TrimSpace(line)), "\t", " "), " ")
		switch {
		case strings.HasPrefix(name, "#"):
		case strings.Contains(name, ":"), strings.HasPrefix(strings.TrimSpace(value), ":"):
			ours++
		case spaced && (Lookup(name) != nil || slices.Contains(foreignDirectives, strings.ToLower(name))):
			theirs++
		}
	}
	switch strings.ToLower(filepath.Ext(path)) {
	case ".yaml", ".yml":
		return false
	case ".conf":
		return theirs >= ours
	}
	return theirs > ours
}

// ReadRedisConf reads a file. What is included is looked for where Redis does, from the
// working directory on. A file that a Redis would not start with because of its form is refused.
func ReadRedisConf(path string) (*RedisConf, error) {
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	c := parseRedisConf(path, text)
	if len(c.mistakes) > 0 {
		return nil, c.mistakes
	}
	return c, nil
}

func parseRedisConf(path string, text []byte) *RedisConf {
	c := &RedisConf{path: path, files: 1}
	c.parse(path, text)
	return c
}

func (c *RedisConf) parse(path string, text []byte) {
	at := Origin{Layer: LayerFile, Where: path}
	for line := range bytes.SplitSeq(text, []byte("\n")) {
		at.Line++
		line = bytes.Trim(line, " \t\r\n")
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		words, ok := resp.SplitArgs(bytes.Clone(line), nil)
		if !ok || len(words) == 0 {
			c.mistake(at, "", "unbalanced quotes")
			continue
		}
		d := directive{name: strings.ToLower(string(words[0])), at: at}
		for _, word := range words[1:] {
			d.args = append(d.args, string(word))
		}
		if d.name == "include" && len(d.args) == 1 {
			if err := c.include(d.args[0]); err != nil {
				c.mistake(at, d.name, "%v", err)
			}
			continue
		}
		if wrong := d.wrong(); wrong != "" {
			c.mistake(at, d.name, "%s", wrong)
			continue
		}
		c.directives = append(c.directives, d)
	}
}

func (c *RedisConf) mistake(at Origin, name, format string, args ...any) {
	c.mistakes = append(c.mistakes, Mistake{at, name, oneLine(fmt.Sprintf(format, args...))})
}

// wrong is why Redis refuses the number of words. A comment behind a value is the usual reason.
func (d directive) wrong() string {
	const comment = "a comment needs a line of its own"
	k := Lookup(d.name)
	switch {
	case k == nil, k.Unlisted:
		return ""
	case len(d.args) == 0 && k.Name != "save":
		return `has no value: write "" for an empty one`
	case k.parts() && slices.ContainsFunc(d.args, func(word string) bool { return strings.HasPrefix(word, "#") }):
		return comment
	case !k.parts() && len(d.args) > 1:
		return fmt.Sprintf("takes one value, not %d: %s, and a value with spaces needs quotes", len(d.args), comment)
	}
	return ""
}

func (c *RedisConf) include(pattern string) error {
	paths := []string{pattern}
	if strings.ContainsAny(pattern, "*?[") {
		var err error
		if paths, err = filepath.Glob(pattern); err != nil { // in order; none is none
			return err
		}
	}
	for _, path := range paths {
		if c.files >= includesMax {
			if c.files == includesMax { // said once
				c.files++
				return fmt.Errorf("more than %d files are included", includesMax)
			}
			return nil
		}
		c.files++
		text, err := readText(path)
		if err != nil {
			return err
		}
		c.parse(path, text)
	}
	return nil
}

// Value is what the file says under a name of Redis', the last time that it does; preset if
// it says nothing.
func (c *RedisConf) Value(name, preset string) string {
	for _, d := range c.directives {
		if k := Lookup(d.name); d.name == name || k != nil && k == Lookup(name) {
			preset = strings.Join(d.args, " ")
		}
	}
	return preset
}

// A redisSetting is what all lines about one setting say together.
type redisSetting struct {
	text string
	at   Origin
}

// settings are the parameters that the file sets, and the directives that are none.
func (c *RedisConf) settings() (settings map[*Key]redisSetting, others []directive) {
	settings = map[*Key]redisSetting{}
	for _, d := range c.directives {
		k := Lookup(d.name)
		if k == nil {
			others = append(others, d)
			continue
		}
		text := strings.Join(d.args, " ")
		if k.Unlisted {
			text = userLine(d.args)
		}
		settings[k] = redisSetting{addUp(settings[k].text, k.joint(), text), d.at}
	}
	if dir := settings[Lookup("data_dir")].text; dir != "" {
		for k, s := range settings {
			if _, isFile := k.syntax.(filePath); isFile {
				settings[k] = redisSetting{inDirectory(dir, s.text), s.at}
			}
		}
	}
	return settings, others
}

// inDirectory is where Redis looks for a file: it works in its dir.
func inDirectory(dir, path string) string {
	if path == "" || strings.ContainsRune("/~$", rune(path[0])) || strings.ContainsRune("~$", rune(dir[0])) {
		return path
	}
	return absolute(filepath.Join(dir, path))
}

// takeRedisConf makes a redis.conf the file of the configuration.
func (l *loader) takeRedisConf(text []byte) map[string]any {
	c := parseRedisConf(l.File, text)
	l.mistakes = append(l.mistakes, c.mistakes...)
	settings, others := c.settings()
	sentinel := false
	for _, d := range others {
		if d.name == "sentinel" { // a file for one has many such lines
			if !sentinel {
				l.mistake(d.at, d.name, SentinelRefused)
			}
			sentinel = true
			continue
		}
		if slices.Contains(foreignDirectives, d.name) {
			l.mistake(d.at, d.name, "is not available in this version; remove the line")
			continue
		}
		l.take(d.name, "", d.at) // and say that there is no such setting
	}
	out := map[string]any{}
	for _, k := range allKeys().keys {
		if s, given := settings[k]; given {
			if name, text := l.take(k.Name, s.text, s.at); name != "" {
				out[name] = text
			}
		}
	}
	return out
}

// PIDFileIsOptional reports whether pid_file was given in Redis' way, by a redis.conf or by --pidfile. Redis starts
// when it cannot write the file, and its stock configuration names one in a folder that only root can write to.
func (c *Config) PIDFileIsOptional() bool {
	from := c.Origin("pid_file")
	return c.redis && from.Layer == LayerFile || from.Layer == LayerFlag && from.Where == "--pidfile"
}

// redisHosts are the addresses at which a Redis serves clients. Without bind it listens on all. In
// protected mode, its default, it serves only its own machine while there is no password: then it is
// enough to listen there. why says what is not in the file, if anything.
//
// Where a file has users, they decide who needs a password, so each client is looked at when it connects.
func redisHosts(bind string, given, protected, password bool) (hosts, why string) {
	if !given {
		bind, why = "* -::*", "a Redis without bind listens on every address"
	}
	open := slices.ContainsFunc(listenHosts(bind), func(h ListenHost) bool { return !h.Local() })
	if protected && !password && open {
		return "127.0.0.1 -::1", "a Redis without password serves only its own machine, unless protected-mode is no"
	}
	return bind, why
}

// reachAsRedis listens where a Redis with this file, variables and flags serves clients.
func (l *loader) reachAsRedis() {
	host, mode := Lookup("host"), Lookup("protected_mode")
	protected, err := yesNo{}.parse(input{text: l.textOr(mode, "yes")})
	if err != nil {
		return // take has told
	}
	password := l.textOr(Lookup("auth_password"), "")+l.textOr(Lookup("users"), "")+l.textOr(Lookup("aclfile"), "") != ""
	_, given := l.origins[host]
	hosts, why := redisHosts(l.textOr(host, ""), given, protected.num != 0, password)
	if why == "" {
		return
	}
	l.origins[host] = Origin{Layer: LayerFile, Where: l.File}
	if err := l.merged.Load(texts{host.Name: hosts}, nil); err != nil {
		l.mistake(l.origins[host], host.Name, "%v", err)
	}
	l.warnings = append(l.warnings, fmt.Sprintf("host is %s: %s", hosts, why))
}

// textOr is what the sources say about a setting, preset if they say nothing.
func (l *loader) textOr(k *Key, preset string) string {
	if _, given := l.origins[k]; !given {
		return preset
	}
	return l.merged.String(k.Name)
}
