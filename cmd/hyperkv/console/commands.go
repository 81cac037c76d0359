package console

import (
	"cmp"
	"slices"
	"strings"

	"hyperkv/cmd/hyperkv/console/internal/browse"
	"hyperkv/resp"
)

// A commandHelp is what the command line needs for completion and help.
type commandHelp struct {
	Name       string `json:"name"` // "CONFIG GET" for a subcommand
	Syntax     string `json:"syntax"`
	Summary    string `json:"summary"`
	Group      string `json:"group"`
	Complexity string `json:"complexity"`
}

// listCommands returns the server's commands, sorted by name.
func listCommands(c *browse.Client, _ struct{}) ([]commandHelp, error) {
	docs, err := c.Local("COMMAND", "DOCS")
	commands := appendCommands(nil, docs)
	slices.SortFunc(commands, func(a, b commandHelp) int { return cmp.Compare(a.Name, b.Name) })
	return commands, err
}

// field returns the value of a name in an array of names and values.
func field(v resp.Value, name string) resp.Value {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if string(v.Elems[i].Str) == name {
			return v.Elems[i+1]
		}
	}
	return resp.Value{}
}

func appendCommands(commands []commandHelp, docs resp.Value) []commandHelp {
	for i := 0; i+1 < len(docs.Elems); i += 2 {
		name, doc := strings.ToUpper(strings.ReplaceAll(docs.Elems[i].Text(), "|", " ")), docs.Elems[i+1]
		commands = append(commands, commandHelp{name, syntax(field(doc, "arguments"), " "), field(doc, "summary").Text(),
			field(doc, "group").Text(), field(doc, "complexity").Text()})
		commands = appendCommands(commands, field(doc, "subcommands"))
	}
	return commands
}

// syntax writes arguments as the command reference does.
func syntax(arguments resp.Value, between string) string {
	var parts []string
	for _, a := range arguments.Elems {
		has := func(flag string) bool {
			return slices.ContainsFunc(field(a, "flags").Elems, func(v resp.Value) bool { return v.Text() == flag })
		}
		text, token := cmp.Or(field(a, "display_text").Text(), field(a, "name").Text()), field(a, "token").Text()
		switch field(a, "type").Text() {
		case "pure-token":
			text, token = token, ""
		case "block":
			text = syntax(field(a, "arguments"), " ")
		case "oneof":
			if text = syntax(field(a, "arguments"), " | "); !has("optional") || token != "" {
				text = "<" + text + ">"
			}
		}
		repeated := text
		if token != "" {
			text = token + " " + text
		}
		if has("multiple_token") {
			repeated = text
		}
		if has("multiple") {
			text += " [" + repeated + " ...]"
		}
		if has("optional") {
			text = "[" + text + "]"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, between)
}
