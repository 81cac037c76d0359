package config

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/knadh/koanf/providers/posflag"
	"github.com/spf13/pflag"
)

// A compose file for the image of Valkey, Redis Stack or Bitnami configures its server by variables that the image's
// entry script reads. In HyperKV's image each of those that secure or place the data either acts or stops the start.
// Outside the image they are none of the server's business: there REDIS_PASSWORD is as a rule that of an application.

// imagePrefixes begin the names of all these variables.
var imagePrefixes = []string{"REDIS_", "VALKEY_", "KEYDB_"}

// extraFlagsVariables hold words for the end of the command line.
var extraFlagsVariables = []string{"REDIS_ARGS", "VALKEY_ARGS", "REDIS_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS", "KEYDB_EXTRA_FLAGS"}

// imageVariables are the other variables, without their prefix. One without a setting stops the start, unless its value
// is harmless.
var imageVariables = []struct{ name, setting, harmless, instead string }{
	{name: "PASSWORD", setting: "auth_password"},
	{name: "PASSWORD_FILE", setting: "auth_password_file"},
	{name: "MASTER_PASSWORD", setting: "masterauth"},
	{name: "MASTER_PASSWORD_FILE", setting: "masterauth_file"},
	{name: "PRIMARY_PASSWORD", setting: "masterauth"},
	{name: "PRIMARY_PASSWORD_FILE", setting: "masterauth_file"},
	{name: "ACLFILE", setting: "aclfile"},
	{name: "PORT_NUMBER", setting: "port"},
	{name: "AOF_ENABLED", setting: "aof_enabled"},
	{name: "DATA_DIR", setting: "data_dir"},
	{name: "REPLICATION_MODE", harmless: "master primary", instead: "pass --replicaof HOST PORT"},
	{name: "TLS_ENABLED", harmless: "no false 0", instead: "pass --tls-port, --tls-cert-file and --tls-key-file"},
	{name: "DISABLE_COMMANDS", instead: "take the commands from the users by ACL rules, such as -flushall"},
	{name: "ALLOW_REMOTE_CONNECTIONS", harmless: "yes true 1", instead: "pass --bind 127.0.0.1"},
	{name: "RDB_POLICY", instead: "pass --save"},
	{name: "OVERRIDES_FILE", instead: "name the file as the server's first argument"},
}

func (l *loader) readsImageVariables() bool {
	volume, _ := l.lookup(EnvImageVolume)
	return volume != "" && !l.IgnoreOtherImages
}

// An imagePassword is the password that such a variable has set, if one has.
type imagePassword struct {
	at   Origin
	text string
}

// loadImageVariables loads the imageVariables, which win over the file and yield to HYPERKV_*.
func (l *loader) loadImageVariables() (password imagePassword) {
	if !l.readsImageVariables() {
		return password
	}
	settings := texts{}
	for _, v := range imageVariables {
		for _, prefix := range imagePrefixes {
			at := Origin{Layer: LayerEnvironment, Where: prefix + v.name}
			text, _ := l.lookup(at.Where)
			if text == "" || slices.Contains(strings.Fields(v.harmless), strings.ToLower(text)) {
				continue
			}
			if v.setting == "" {
				l.mistake(at, "", "HyperKV does not read this variable of another image: remove it, and %s", v.instead)
				continue
			}
			k, _ := lookupSource(v.setting)
			before := l.origins[k]
			l.seen = map[*Key]Origin{} // two names may agree
			key, text := l.variableAs(at.Where, v.setting, text)
			if other, twice := settings[key]; twice && other != text {
				l.mistake(at, "", "differs from %s: remove one of them", before)
			} else if key != "" {
				settings[key] = text
			}
			if key == "auth_password" {
				password = imagePassword{at, text}
			}
		}
	}
	l.load(LayerEnvironment, settings)
	return password
}

// loadExtraFlags loads the extraFlagsVariables. As in the other images, they win over the command line.
func (l *loader) loadExtraFlags() {
	if !l.readsImageVariables() {
		return
	}
	for _, variable := range extraFlagsVariables {
		text, _ := l.lookup(variable)
		if strings.TrimSpace(text) == "" {
			continue
		}
		fs, err := parseExtraFlags(text)
		if err != nil {
			l.mistake(Origin{Layer: LayerFlag, Where: variable}, "", "%v", err)
			continue
		}
		l.load(LayerFlag, posflag.ProviderWithFlag(fs, keyDelimiter, l.merged, func(f *pflag.Flag) (string, any) { return l.flagIn(variable, f) }))
	}
}

// parseExtraFlags splits a text at white space, as a shell splits a variable. No error repeats a value, which may be a password.
func parseExtraFlags(text string) (*pflag.FlagSet, error) {
	if inside, ok := inQuotationMarks(text); ok {
		text = inside
	}
	words := strings.Fields(text)
	for i, word := range words {
		if _, value, _ := strings.Cut(word, "="); word == `""` || word == "''" {
			words[i] = ""
		} else if strings.IndexAny(word, `"'`) == 0 || strings.IndexAny(value, `"'`) == 0 && strings.HasPrefix(word, "--") {
			return nil, errors.New("a value is in quotation marks, which other images keep as a part of it: leave them out, or pass the setting on the command line")
		}
	}
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	fs.SetOutput(io.Discard)
	AddFlags(fs)
	err := fs.Parse(Arguments(words, func(string) bool { return false }))
	if unknown, is := errors.AsType[*pflag.NotExistError](err); is && unknown.GetSpecifiedShortnames() == "" {
		return nil, fmt.Errorf("unknown setting --%s", unknown.GetSpecifiedName())
	}
	if err != nil || fs.NArg() > 0 {
		return nil, errors.New("want only settings with their values, as in --appendonly yes --maxmemory 1gb")
	}
	return fs, nil
}

// checkImagePassword sees to it that no password in such a variable is passed over in silence.
func (l *loader) checkImagePassword(password imagePassword) {
	k := Lookup("auth_password")
	switch text := l.textOr(k, ""); {
	case text == password.text, password.text == "":
	case text == "":
		l.mistake(password.at, "", "%s takes this password away, so the server would be open: remove one of them", l.origins[k])
	default:
		l.warnings = append(l.warnings, fmt.Sprintf("%s has no effect, because %s sets another password", password.at, l.origins[k]))
	}
	if l.readsImageVariables() || l.IgnoreOtherImages || l.textOr(k, "") != "" {
		return
	}
	names := slices.Clone(extraFlagsVariables)
	for _, prefix := range imagePrefixes {
		names = append(names, prefix+"PASSWORD", prefix+"PASSWORD_FILE")
	}
	for _, name := range names {
		if text, _ := l.lookup(name); text != "" {
			l.warnings = append(l.warnings, name+" is read only in the container image, and auth_password is not set")
		}
	}
}
