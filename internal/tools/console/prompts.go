package console

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"hyperkv/internal/tools/console/internal/browse"
	"hyperkv/internal/tools/watch"
	"hyperkv/resp"
)

const (
	// promptsMax bounds the tabs of a session that have a command running or a transaction open. One more ends the
	// transaction that was not used for the longest time, and the next line of that tab is refused.
	promptsMax  = 4
	tabBytesMax = 64
)

// A commandLine is the request to run a line.
type commandLine struct {
	Line      string
	Confirmed bool
	// Tab identifies the page that has the command line, until the page is reloaded.
	Tab string
	// State is what the page's prompt shows. Without a State, the line runs in whatever state the tab's last line has left.
	State *watch.PromptState
}

// A commandAnswer has the state that the page sends with its next line.
type commandAnswer struct {
	watch.Answer
	State watch.PromptState `json:"state"`
	// Table has the reply of FT.AGGREGATE once more.
	Table *browse.Table `json:"table,omitempty"`
}

// A tabPrompt is the command line of one tab. The prompt is owned by the request that has set running.
type tabPrompt struct {
	tab     string
	prompt  *watch.Prompt
	hangUp  context.CancelFunc
	running bool // guarded by the mutex of the prompts
}

// prompts are the command lines of a session. A tab that names its state needs no connection between two lines, unless a
// transaction is open, so such a tab's connection is closed when another tab needs one. Safe for concurrent use.
type prompts struct {
	mu  sync.Mutex
	all []*tabPrompt // the least recently used first
}

func (s *session) run(_ context.Context, q commandLine) (commandAnswer, error) {
	if len(q.Tab) > tabBytesMax {
		return commandAnswer{}, refusal{http.StatusBadRequest, "The ID of the tab is too long."}
	}
	if strings.ContainsAny(q.Line, "\r\n\x00") {
		return commandAnswer{}, refusal{http.StatusBadRequest, "A request runs one line, without line breaks or NUL bytes."}
	}
	p, fresh, err := s.prompts.take(q.Tab, func() *tabPrompt {
		ctx, hangUp := context.WithCancel(s.ctx)
		return &tabPrompt{tab: q.Tab, prompt: watch.NewPrompt(s.dialer(ctx)), hangUp: hangUp}
	})
	if err != nil {
		return commandAnswer{}, err
	}
	defer s.prompts.release(p)
	state := p.prompt.State()
	if q.State != nil {
		state = *q.State
	} else if fresh {
		state.Database = s.databases()[0]
	}
	var table *browse.Table
	p.prompt.Replied = func(name string, reply resp.Value) {
		if name == "FT.AGGREGATE" && len(reply.Elems) > 1 && reply.Elems[0].Kind == resp.KindInt { // a cursor has another shape
			table = browse.TableOf(reply)
		}
	}
	answer := p.prompt.RunIn(state, q.Line, q.Confirmed)
	return commandAnswer{answer, p.prompt.State(), table}, nil
}

// take returns the prompt of a tab for one line. fresh reports that create has made the prompt.
func (ps *prompts) take(tab string, create func() *tabPrompt) (p *tabPrompt, fresh bool, err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	i := slices.IndexFunc(ps.all, func(p *tabPrompt) bool { return p.tab == tab })
	switch {
	case i >= 0 && !ps.all[i].running:
		p = ps.all[i]
		ps.all = slices.Delete(ps.all, i, i+1)
	case i < 0 && ps.makeRoom():
		p = create()
	default:
		return nil, false, refusal{http.StatusConflict, "Another command of this session is still running."}
	}
	p.running, ps.all = true, append(ps.all, p)
	return p, i < 0, nil
}

// makeRoom reports false if promptsMax commands are running. mu is held.
func (ps *prompts) makeRoom() bool {
	left := len(ps.all)
	closeIf := func(unneeded func(*tabPrompt) bool) {
		ps.all = slices.DeleteFunc(ps.all, func(p *tabPrompt) bool {
			if p.running || !unneeded(p) {
				return false
			}
			p.hangUp()
			left--
			return true
		})
	}
	closeIf(func(p *tabPrompt) bool { return p.tab != "" && !p.prompt.State().InTransaction() })
	closeIf(func(*tabPrompt) bool { return left >= promptsMax })
	return left < promptsMax
}

func (ps *prompts) release(p *tabPrompt) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p.running = false
}
