package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/knadh/koanf/providers/env/v2"
	"github.com/knadh/koanf/providers/posflag"
	"github.com/knadh/koanf/v2"
	"github.com/spf13/pflag"
)

// Options are the sources of a configuration. All of them are optional, and
// nothing else is looked at.
type Options struct {
	// File is the path of a YAML file; it must exist.
	File string
	// Environ is the environment, as os.Environ gives it: HYPERKV_* variables,
	// and what ${VAR} in the file stands for.
	Environ []string
	// IgnoreOtherImages leaves out the variables of Redis' and Valkey's images, such as REDIS_PASSWORD.
	IgnoreOtherImages bool
	// Flags is a parsed set that AddFlags has filled. Only flags that were given
	// count.
	Flags *pflag.FlagSet
	// Settings win over everything else.
	Settings map[string]string
	// Memory is what percentages are taken of; nil is TotalMemory.
	Memory func() (int64, error)
}

// keyDelimiter separates levels of koanf's keys. There is only one level here,
// so it is a character that no key contains.
const keyDelimiter = "\x00"

// Load merges the sources, default < file < environment < flags < settings. Its
// error is Mistakes: all of them. otherimages.go has two more sources for the image.
func Load(o Options) (*Config, error) {
	if o.Memory == nil {
		o.Memory = TotalMemory
	}
	l := &loader{Options: o, merged: koanf.New(keyDelimiter), origins: map[*Key]Origin{}, lookup: environment(o.Environ)}
	c := &Config{settings: map[*Key]setting{}, memory: o.Memory, lookup: l.lookup}
	if o.File != "" {
		l.loadFile()
		if info, err := os.Stat(l.File); err == nil && info.Mode().IsRegular() {
			c.File = absolute(l.File)
		}
		c.redis = l.redis
	}
	password := l.loadImageVariables()
	l.load(LayerEnvironment, env.Provider(keyDelimiter, env.Opt{
		Prefix: EnvPrefix, TransformFunc: l.variable,
		// An empty list must not fall back to the environment of the process.
		EnvironFunc: func() []string { return o.Environ },
	}))
	if o.Flags != nil {
		l.load(LayerFlag, posflag.ProviderWithFlag(o.Flags, keyDelimiter, l.merged, l.flag))
	}
	l.loadExtraFlags()
	l.load(LayerSettings, given{l})
	l.checkImagePassword(password)
	if l.redis {
		l.reachAsRedis()
	}
	c.Warnings = l.warnings
	l.decide(c)
	if len(l.mistakes) > 0 {
		l.mistakes.sort()
		return nil, l.mistakes
	}
	c.warnOfIgnored()
	return c, nil
}

// loader is one run of Load. Each source hands its settings to take, which
// checks them; koanf keeps the texts that won, origins where they came from.
type loader struct {
	Options
	merged   *koanf.Koanf
	origins  map[*Key]Origin
	seen     map[*Key]Origin // in the layer being read
	mistakes Mistakes
	lookup   func(string) (string, bool)
	redis    bool // the file is a redis.conf
	warnings []string
}

func (l *loader) mistake(o Origin, key, format string, args ...any) {
	l.mistakes = append(l.mistakes, Mistake{o, key, oneLine(fmt.Sprintf(format, args...))})
}

func (l *loader) load(layer Layer, provider koanf.Provider) {
	l.seen = map[*Key]Origin{}
	if err := l.merged.Load(provider, nil); err != nil {
		l.mistake(Origin{Layer: layer}, "", "%v", err)
	}
}

// take checks one setting of a source. It answers the key and the text for
// koanf; a key of "" means that there was a mistake, which has been noted.
func (l *loader) take(name, text string, o Origin) (string, string) {
	k, fromFile := lookupSource(name)
	if k == nil {
		hint := ""
		if near := Suggest(name); near != "" {
			switch o.Layer {
			case LayerEnvironment:
				near = EnvPrefix + strings.ToUpper(near)
			case LayerFlag:
				near = "--" + dashed(near)
			}
			hint = "; did you mean " + near + "?"
		}
		if o.Layer == LayerFile && l.redis {
			hint += " (" + NewerSettingAdvice + ")"
		}
		l.mistake(o, name, "unknown setting%s", hint)
		return "", ""
	}
	if before, twice := l.seen[k]; twice {
		l.mistake(o, name, "given twice, first as %s", before)
		return "", ""
	}
	l.seen[k] = o
	if !k.Secret || fromFile {
		text = strings.TrimSpace(text)
	}
	if fromFile {
		secret, err := l.secretIn(text)
		if err != nil {
			l.mistake(o, name, "%v", err)
			return "", ""
		}
		text = secret
	}
	if odd := oddity(text); k.Secret && !k.Unlisted && odd != "" {
		l.warnings = append(l.warnings, fmt.Sprintf("%s (%s) %s", k.Name, o, odd))
	}
	if _, err := l.parse(k, text); err != nil {
		l.mistake(o, name, "%s", complaint(k, text, err))
		return "", ""
	}
	l.origins[k] = o
	return k.Name, text
}

func (l *loader) parse(k *Key, text string) (value, error) {
	preset, err := k.preset()
	if err != nil {
		return value{}, err
	}
	return k.syntax.parse(input{text: text, old: preset, memory: l.Memory, variable: l.lookup})
}

// preset is the default of the key, parsed.
func (k *Key) preset() (value, error) {
	return k.syntax.parse(input{text: k.Default})
}

// complaint is what a person is told about a value.
func complaint(k *Key, text string, err error) string {
	var known plainError
	if errors.As(err, &known) {
		return known.Error()
	}
	if k.Secret {
		return "want " + k.syntax.describe()
	}
	if len(text) > 80 {
		text = text[:80] + "..."
	}
	return fmt.Sprintf("want %s, not %q", k.syntax.describe(), text)
}

// decide parses what won, refuses what this version does not have, and fills
// the configuration.
func (l *loader) decide(c *Config) {
	for _, k := range allKeys().keys {
		preset, err := k.preset()
		if err != nil {
			panic(fmt.Sprintf("config: default of %s: %v", k.Name, err))
		}
		o, given := l.origins[k]
		if !given {
			if k.syntax == syntax(directory{}) {
				preset.text = inImage(preset.text, l.lookup)
			}
			c.set(k, setting{preset, Origin{}})
			continue
		}
		v, err := l.parse(k, l.merged.String(k.Name))
		if err != nil { // take has parsed the same text
			l.mistake(o, k.Name, "%v", err)
			continue
		}
		if strings.HasPrefix(v.text, "./~") && strings.HasPrefix(l.merged.String(k.Name), "~") {
			c.Warnings = append(c.Warnings, fmt.Sprintf("%s (%s) is %s, because that is there: write it so, or move it to where you want it", k.Name, o, v.text))
		}
		if warning := smallLimitWarning(k, v, o); warning != "" {
			c.Warnings = append(c.Warnings, warning)
		}
		if v.text != preset.text {
			switch k.Effect {
			case Unavailable:
				l.mistake(o, k.Name, "%s; %s", k.Missing, remedy(k, preset))
			case Stored:
				remark := fmt.Sprintf("%s (%s) has no effect in this version", k.Name, o)
				if k.Missing != "" {
					remark = fmt.Sprintf("%s (%s) has no effect: %s", k.Name, o, k.Missing)
				}
				c.Warnings = append(c.Warnings, remark)
			}
		}
		c.set(k, setting{v, o})
	}
	if k := Lookup("max_memory"); c.settings[k].origin.Layer == LayerDefault {
		if v, err := l.parse(k, c.defaultOf(k)); err == nil { // otherwise the memory is unknown
			c.set(k, setting{v, Origin{}})
		}
	}
}

func remedy(k *Key, preset value) string {
	switch preset.text {
	case "":
		return "remove the setting"
	case "no":
		return "remove the setting or set it to no"
	}
	return "remove the setting or set it to " + preset.text
}

func (l *loader) secretIn(path string) (string, error) {
	path, err := fullPath(path, l.lookup)
	if err != nil {
		return "", err
	}
	return readSecret(path)
}

// readSecret reads a file that holds nothing but a secret. Empty lines around it, which editors and
// commands leave, are not part of it.
func readSecret(path string) (string, error) {
	text, err := readText(path)
	if err != nil {
		return "", err
	}
	lines := strings.Split(string(text), "\n")
	blank := func(line string) bool { return strings.TrimSpace(line) == "" }
	for len(lines) > 1 && blank(lines[len(lines)-1]) {
		lines = lines[:len(lines)-1]
	}
	for len(lines) > 1 && blank(lines[0]) {
		lines = lines[1:]
	}
	secret := strings.Join(lines, "\n")
	if secret == "" {
		return "", fileFault{path, "is empty"}
	}
	return secret, nil
}

// oddity is what somebody who types a secret would not expect of it, if anything. It is kept as it is,
// because clients may send it so.
func oddity(secret string) string {
	switch {
	case strings.Contains(strings.TrimSpace(secret), "\n"):
		return "has several lines, which are all a part of it"
	case secret != strings.TrimSpace(secret):
		return "begins or ends with white space, which is a part of it"
	case !utf8.ValidString(secret):
		return "is not UTF-8, and most clients send that"
	}
	return ""
}

// testVariable matches what steers the tests of this repository, which start
// the server with the environment they have themselves.
var testVariable = regexp.MustCompile(`^HYPERKV_(FUZZ|REQUIRE|TEST)_`)

// variable is the environment's way into take.
func (l *loader) variable(name, text string) (string, any) {
	if name == EnvFile || name == EnvImageVolume || testVariable.MatchString(name) || isLink(strings.TrimPrefix(name, EnvPrefix), text) {
		return "", nil
	}
	return l.variableAs(name, strings.TrimPrefix(name, EnvPrefix), text)
}

// variableAs is take for a variable that stands for a setting.
func (l *loader) variableAs(name, setting, text string) (string, string) {
	if inside, ok := inQuotationMarks(text); ok {
		if k, fromFile := lookupSource(setting); k == nil || !k.Secret || fromFile {
			text = inside
		} else {
			l.warnings = append(l.warnings, name+" is in quotation marks, which are a part of it")
		}
	}
	return l.take(setting, text, Origin{Layer: LayerEnvironment, Where: name})
}

// inQuotationMarks finds the marks that a list of variables had, and that Docker and others keep.
func inQuotationMarks(text string) (inside string, ok bool) {
	text = strings.TrimSpace(text)
	if len(text) < 2 || text[0] != text[len(text)-1] || text[0] != '"' && text[0] != '\'' {
		return "", false
	}
	return text[1 : len(text)-1], true
}

// EnvFile is the variable that names the configuration file. Load leaves it to
// its caller.
const EnvFile = EnvPrefix + "CONFIG"

// given is the Settings as a koanf provider.
type given struct{ l *loader }

func (g given) ReadBytes() ([]byte, error) { return nil, errors.ErrUnsupported }

func (g given) Read() (map[string]any, error) {
	out := map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(g.l.Settings)) {
		if key, text := g.l.take(name, g.l.Settings[name], Origin{Layer: LayerSettings, Where: name}); key != "" {
			out[key] = text
		}
	}
	return out, nil
}

// oneLine keeps what a user wrote from breaking a line in two.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\r' || r == '\n' {
			return ' '
		}
		return r
	}, text)
}
