package config

import (
	_ "embed"
	"fmt"
	"strings"
)

// Show writes the configuration in force as a configuration file: the settings
// of HyperKV and whatever else was given, or all of them. With origins, each
// line says where its value came from. Secrets are not shown.
func (c *Config) Show(origins, all bool) string {
	var out strings.Builder
	section := ""
	for _, k := range allKeys().keys {
		s := c.settings[k]
		if !all && s.origin.Layer == LayerDefault && k.Effect == Stored && k.field == nil {
			continue
		}
		if k.Section != section {
			if section != "" {
				out.WriteByte('\n')
			}
			section = k.Section
			fmt.Fprintf(&out, "# %s\n", section)
		}
		text, err := yamlScalar(s.text)
		if err != nil {
			text = fmt.Sprintf("%q", s.text)
		}
		line := k.Name + ": " + text
		if k.Secret && s.text != "" {
			line = "# " + k.Name + ": set, not shown"
		}
		if origins {
			line = fmt.Sprintf("%-44s # %s", line, describeOrigin(s.origin))
		}
		out.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return out.String()
}

func describeOrigin(o Origin) string {
	if o.Layer == LayerDefault {
		return "default"
	}
	if o.Where == "" {
		return o.Layer.String()
	}
	return o.Layer.String() + " " + o.String()
}

// Reference is docs/configuration.md.
func Reference() string {
	var out strings.Builder
	out.WriteString(referenceHead)
	section := ""
	for _, k := range allKeys().keys {
		if k.Hidden {
			continue
		}
		if k.Section != section {
			section = k.Section
			fmt.Fprintf(&out, "\n## %s\n", section)
			if k.Section == secRedis {
				out.WriteString("\n" + referenceStored + "\n")
			}
			out.WriteString("\n| setting | CONFIG name | default | CONFIG SET | in this version | meaning and values |\n|---|---|---|---|---|---|\n")
		}
		setting := "`" + k.Name + "`"
		if k.Also != "" {
			setting += " (`" + strings.Join(strings.Fields(k.Also), "`, `") + "`)"
		}
		if k.Secret {
			setting += " (`" + k.Name + "_file`)"
		}
		preset := "empty"
		if k.Default != "" {
			preset = "`" + k.Default + "`"
		}
		names := "`" + strings.Join(k.redisNames(), "`, `") + "`"
		if k.Unlisted {
			names = "none"
		}
		set := "yes"
		switch {
		case k.Immutable, k.Unlisted, k.Fixed != "", k.Effect == Unavailable, k.Name == "data_dir":
			set = "no"
		case k.Protected:
			set = "protected"
		}
		fmt.Fprintf(&out, "| %s | %s | %s | %s | %s | %s Values: %s. |\n", setting,
			names, preset, set, k.Effect, cell(k.Meaning+whyNoEffect(k)+exceptionsOf(k)), cell(k.Type()))
	}
	return out.String()
}

// whyNoEffect is the manual's reason why a setting is accepted without effect, unless its meaning gives the reason.
func whyNoEffect(k *Key) string {
	if k.Effect != Stored || strings.Contains(k.Meaning, k.Missing) {
		return ""
	}
	return " No effect: " + k.Missing + "."
}

func cell(text string) string { return strings.ReplaceAll(text, "|", `\|`) }

// referenceHead is what docs/configuration.md says before the tables.
//
//go:embed reference.txt
var referenceHead string

const referenceStored = `CONFIG GET and SET accept these names, with Redis' defaults and bounds.`
