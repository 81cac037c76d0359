package config

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// YAML is what the file says as a configuration of HyperKV. The notes name, with their
// places, what has no counterpart, and what would be refused; a setting that would be refused
// is in the YAML as a comment. It is an error when a secret cannot be written: without it, everybody
// would get in.
func (c *RedisConf) YAML() (text string, notes []string, err error) {
	settings, others := c.settings()
	for _, d := range others {
		notes = append(notes, fmt.Sprintf("%s: %s has no counterpart", d.at, d.name))
	}
	for _, k := range allKeys().keys {
		if s, given := settings[k]; given && k.ours() {
			notes = append(notes, fmt.Sprintf("%s: %s has no counterpart", s.at, k.Name))
			delete(settings, k)
		}
	}
	if note := c.reach(settings); note != "" {
		notes = append(notes, note)
	}
	var out strings.Builder
	section := ""
	for _, k := range allKeys().keys {
		s, given := settings[k]
		if !given {
			continue
		}
		if k.Secret && !utf8.ValidString(s.text) {
			return "", nil, Mistakes{{s.at, k.Name, "is not UTF-8: save the file as UTF-8, or keep the secret in a file and name that as " + k.Name + "_file"}}
		}
		line, note := k.yaml(s.text)
		if note != "" {
			notes = append(notes, fmt.Sprintf("%s: %s", s.at, note))
		}
		if line == "" {
			continue
		}
		if k.Section != section {
			if section != "" {
				out.WriteByte('\n')
			}
			section = k.Section
			fmt.Fprintf(&out, "# %s\n", section)
		}
		out.WriteString(line + "\n")
	}
	return out.String(), notes, nil
}

// reach puts into the settings where a Redis with this file serves clients, and says what it did.
func (c *RedisConf) reach(settings map[*Key]redisSetting) (note string) {
	host, mode := Lookup("host"), Lookup("protected_mode")
	protected := value{"yes", 1}
	if s, given := settings[mode]; given {
		var err error
		if protected, err = (yesNo{}).parse(input{text: s.text}); err != nil {
			return "" // it will be told
		}
	}
	password := settings[Lookup("auth_password")].text+settings[Lookup("users")].text+settings[Lookup("aclfile")].text != ""
	bind, given := settings[host]
	hosts, why := redisHosts(bind.text, given, protected.num != 0, password)
	if !given {
		bind.at = Origin{Layer: LayerFile, Where: c.path}
	}
	settings[host] = redisSetting{hosts, bind.at}
	if why == "" {
		return ""
	}
	return fmt.Sprintf("%s: host is %s: %s", bind.at, hosts, why)
}

// yaml is a line of a configuration file that gives the key a value, and what is to be said
// of it. There is no line for what makes no difference.
func (k *Key) yaml(text string) (line, note string) {
	l := loader{Options: Options{Memory: TotalMemory}}
	v, err := l.parse(k, text)
	preset, presetErr := k.preset()
	err = errors.Join(err, presetErr)
	if err == nil {
		text = v.text
	}
	scalar, scalarErr := yamlScalar(text)
	line = k.Name + ": " + scalar
	switch {
	case scalarErr != nil:
		return "", fmt.Sprintf("%s: %v", k.Name, scalarErr)
	case err != nil:
		return "#! " + line, fmt.Sprintf("%s: %s", k.Name, complaint(k, text, err))
	case k.Name == "data_dir":
		return "#! " + line, "data_dir: the directory of Redis is left to Redis; choose another for HyperKV"
	case v.text == preset.text && k.Effect != Acts:
		return "", ""
	case k.Effect == Unavailable:
		return "#! " + line, fmt.Sprintf("%s: %s", k.Name, k.Missing)
	case k.Effect == Stored:
		return line + " # has no effect in this version", ""
	}
	return line, ""
}
