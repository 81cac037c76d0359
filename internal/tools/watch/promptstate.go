package watch

import (
	"slices"
	"strconv"
	"strings"
)

// A PromptState is what a Prompt keeps from one line to the next, and so decides what a line does.
type PromptState struct {
	Database int  `json:"database"`
	Multi    bool `json:"multi"`
	Watching bool `json:"watching"`
}

// InTransaction reports whether MULTI or WATCH is in force.
func (s PromptState) InTransaction() bool { return s.Multi || s.Watching }

// State returns the state in which the next line would run.
func (p *Prompt) State() PromptState {
	database, _ := strconv.Atoi(p.database) // the server has accepted the number
	return PromptState{database, p.inMulti, p.watching}
}

// RunIn is Run for a user who sees the prompt from afar. The line runs in the state that the user was shown, or not at all:
// RunIn selects the database again if need be, but cannot bring a transaction back.
func (p *Prompt) RunIn(shown PromptState, line string, confirmed bool) (a Answer) {
	if now := p.State(); !now.InTransaction() && now.Database != shown.Database {
		p.Close()
		p.database = strconv.Itoa(shown.Database)
	}
	switch now := p.State(); {
	case now == shown:
		a = p.run(line, confirmed)
		if shown.InTransaction() && p.conn == nil {
			a.Lines, a.Failed = append(a.Lines, "No transaction is open now, and no key is watched."), true
		}
	case now.InTransaction():
		a = failure("Not sent: the reply to an earlier MULTI, WATCH or SELECT was lost. The prompt is up to date now.")
	default:
		a = failure("Not sent: the connection has ended, and with it MULTI and WATCH")
	}
	a.Prompt = p.Text()
	return a
}

// NeedsConfirmation reports whether a Prompt runs a command only when the line is confirmed.
// Dropping an index needs a confirmation if that deletes the documents too.
func NeedsConfirmation(words [][]byte) bool {
	name, options := strings.ToUpper(string(words[0])), words[min(len(words), 2):]
	has := func(option string) bool {
		return slices.ContainsFunc(options, func(word []byte) bool { return strings.EqualFold(string(word), option) })
	}
	return slices.Contains(drastic, name) || name == "FT.DROPINDEX" && has("DD") || name == "FT.DROP" && !has("KEEPDOCS")
}
