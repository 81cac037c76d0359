package doctor

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"

	"hyperkv/internal/config"
	"hyperkv/internal/shell"
)

// A report is a result for strangers: without details, and with what they would ask for next.
type report struct {
	Result
	System string `json:"system"`
	// Settings are those of the configuration, while no server runs.
	Settings fields           `json:"settings,omitempty"`
	Servers  []reportedServer `json:"servers,omitempty"`
}

type reportedServer struct {
	Address  string `json:"address"`
	Settings fields `json:"settings"`
	Info     fields `json:"info"`
}

// WriteReport writes a file without secrets, keys, values, users or clients.
func (r *Result) WriteReport(path string) error {
	e := r.exam
	out := report{Result: *r, System: strings.TrimSpace(runtime.GOOS + "/" + runtime.GOARCH + " " + e.Machine.text("proc/sys/kernel/osrelease"))}
	out.Findings = slices.Clone(r.Findings)
	for i := range out.Findings {
		out.Findings[i].Details = nil
		out.Findings[i].Advice = strings.ReplaceAll(out.Findings[i].Advice, shell.More(e.Flags...), "") // they may name a user
	}
	if e.server == nil {
		out.Settings = reportedSettings(e.settings)
	}
	for _, s := range e.nodes {
		info := maps.Clone(s.info)
		maps.DeleteFunc(info, func(name, _ string) bool { return strings.HasPrefix(name, "errorstat_") })
		out.Servers = append(out.Servers, reportedServer{s.at.Address, reportedSettings(s.settings), info})
	}
	var text bytes.Buffer
	err := writeJSON(&text, out)
	if err == nil {
		err = os.WriteFile(path, text.Bytes(), 0o600)
	}
	if err != nil {
		return fmt.Errorf("writing the report: %w", err)
	}
	return nil
}

// reportedSettings are those that are not at their defaults.
func reportedSettings(c *config.Config) fields {
	if c == nil {
		return nil
	}
	changed, defaults := fields{}, config.Default()
	for _, k := range config.Keys() {
		switch value := c.Text(k.Name); {
		case value == defaults.Text(k.Name):
		case k.Secret || k.Sensitive || strings.Contains(value, "://"): // a URL may have a login or a token
			changed[k.Name] = "(set, not shown)"
		default:
			changed[k.Name] = value
		}
	}
	return changed
}
