package config

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// userLines are users in the form of an ACL file of Redis, a line for each. What their rules mean
// is not known here, but passwords are replaced by their hashes at once, so that nobody keeps them.
type userLines struct{}

func (userLines) describe() string {
	return "a line for each user, as in an ACL file: user NAME on #HASH ~PATTERN +COMMAND"
}

func (userLines) parse(in input) (value, error) {
	var lines []string
	seen := map[string]bool{}
	number := 0
	for line := range strings.Lines(in.text) {
		number++
		words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' || r == '\r' || r == '\n' })
		if nameless(line) {
			words = slices.Insert(words, 1, "")
		}
		switch {
		case len(words) == 0 || words[0][0] == '#':
			continue
		case words[0] != "user" || len(words) < 2:
			return value{}, plain("line %d should start with user keyword followed by the username", number)
		case strings.ContainsRune(line, 0):
			return value{}, plain("line %d has a NUL byte", number)
		case seen[words[1]]:
			return value{}, plain("Duplicate user found. A user can only be defined once in config files: %s", words[1])
		}
		seen[words[1]] = true
		lines = append(lines, userLine(words[1:]))
	}
	return value{text: strings.Join(lines, "\n")}, nil
}

// nameless reports whether a line is that of the user with the empty name, as ACL LIST shows it. In any other
// line, several spaces count as one.
func nameless(line string) bool {
	line = strings.TrimRight(line, "\r\n") + " "
	return strings.HasPrefix(line, "user  on ") || strings.HasPrefix(line, "user  off ")
}

// userLine is the line of a user, given the name and the rules.
func userLine(words []string) string {
	if len(words) > 1 && words[0] == "" && words[1] != "on" && words[1] != "off" {
		words = slices.Concat([]string{"", "off"}, words[1:]) // as each user begins; see nameless
	}
	line := "user"
	for i, word := range words {
		if i > 0 && len(word) > 0 {
			switch word[0] {
			case '>':
				word = "#" + passwordHash(word[1:])
			case '<':
				word = "!" + passwordHash(word[1:])
			}
		}
		line += " " + word
	}
	return line
}

func passwordHash(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

// quotedUsers are the lines for a redis.conf, where quotes and backslashes mean something.
func quotedUsers(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		words := strings.Split(line, " ")
		for j, word := range words {
			switch {
			case strings.ContainsAny(word, `"'\`):
				words[j] = redisWord(word)
			case j == 1 && (word == "" || strings.HasPrefix(strings.TrimSpace(word), ":")): // isRedisConf would take it for YAML
				words[j] = `"` + word + `"`
			}
		}
		lines[i] = strings.Join(words, " ")
	}
	return strings.Join(lines, "\n")
}
