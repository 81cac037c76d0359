package console

import (
	"cmp"
	"slices"
	"strings"

	"hyperkv/internal/tools/console/internal/browse"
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

func appendCommands(commands []commandHelp, docs resp.Value) []commandHelp {
	for i := 0; i+1 < len(docs.Elems); i += 2 {
		name, doc := strings.ToUpper(strings.ReplaceAll(docs.Elems[i].Text(), "|", " ")), docs.Elems[i+1]
		commands = append(commands, commandHelp{name, syntax(browse.Field(doc, "arguments"), " "), browse.Field(doc, "summary").Text(),
			browse.Field(doc, "group").Text(), browse.Field(doc, "complexity").Text()})
		commands = appendCommands(commands, browse.Field(doc, "subcommands"))
	}
	return commands
}

// syntax writes arguments as the command reference does.
func syntax(arguments resp.Value, between string) string {
	var parts []string
	for _, a := range arguments.Elems {
		has := func(flag string) bool {
			return slices.ContainsFunc(browse.Field(a, "flags").Elems, func(v resp.Value) bool { return v.Text() == flag })
		}
		text, token := cmp.Or(browse.Field(a, "display_text").Text(), browse.Field(a, "name").Text()), browse.Field(a, "token").Text()
		switch browse.Field(a, "type").Text() {
		case "pure-token":
			text, token = token, ""
		case "block":
			text = syntax(browse.Field(a, "arguments"), " ")
		case "oneof":
			if text = syntax(browse.Field(a, "arguments"), " | "); !has("optional") || token != "" {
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
