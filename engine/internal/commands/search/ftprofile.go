package search

import (
	"slices"

	"hyperkv/engine"
	"hyperkv/internal/clock"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/schema"
	"hyperkv/resp"
)

// FT.PROFILE runs a query as ever, and looks at the clock between its phases. Redis also times each condition and counts its reads.
// Here all conditions are tested in one pass, so those figures do not exist, and are left out.
var profileCommands = []engine.Command{{
	Name: "FT.PROFILE", Arity: -5, Start: reading(profiled).start, Run: reading(profiled).inUnit, Scope: engine.ScopeAll, Flags: queries, Databases: selected,
	InCluster: reading(profiled).inCluster,
	Tips:      []string{"nondeterministic_output"},
	Summary:   "Runs a query, and also returns where its time has gone.",
	Since:     "2.2.0", Complexity: perMatch,
	Syntax: "index:string querytype(SEARCH | AGGREGATE | HYBRID) [LIMITED] QUERY argument [argument ...]",
}}

// A profile has the measurements of one query on one node. The methods that a query calls do nothing for a nil profile.
// Owned by its run.
type profile struct {
	run   *run
	proto int
	// isLimited leaves the alternatives of a union out.
	isLimited bool
	// began and lapped are monotonic times: of the beginning, and of the end of the last phase.
	began, lapped                int64
	parsingNanos, preparingNanos int64
	// finder is nil on a node that only gathers. With a finder, the first step has the number of matches.
	finder   *finder
	pipeline *aggregate.Run
	steps    []aggregate.Measure

	// side is the search of FT.HYBRID that is under way, and whole the profile of that command.
	side  int
	whole *profile
	nodes []nodeProfile
}

// A nodeProfile is what one node has measured, in RESP. A command other than FT.HYBRID has only the first side.
type nodeProfile struct {
	id    string
	sides [sideCount]string
}

func (r *run) beginProfile(proto int, isLimited bool) {
	now := clock.Monotonic()
	r.profile = &profile{run: r, proto: proto, isLimited: isLimited, began: now, lapped: now}
}

// FT.PROFILE index SEARCH|AGGREGATE|HYBRID [LIMITED] QUERY argument ...
func profiled(r *run, args []string, w *resp.Writer) {
	a := &schema.Args{Rest: args}
	isSearch, isHybrid := a.Peek(0, "SEARCH"), a.Peek(0, "HYBRID")
	if !a.Is("SEARCH") && !a.Is("AGGREGATE") && !a.Is("HYBRID") {
		r.fail(schema.Errorf("No `SEARCH`, `AGGREGATE`, or `HYBRID` provided"))
	}
	if r.beginProfile(w.Proto, a.Is("LIMITED")); !a.Is("QUERY") || !a.More() {
		r.fail(schema.Errorf("The QUERY keyword is expected, and a query"))
	}
	m := beginMap(w)
	if w.Proto >= 3 && !isHybrid {
		m.field("Results")
	}
	elements := 2
	switch {
	case isHybrid: // the profile is one more element of the reply
		m = r.newHybridRequest(a.Rest).answer(w)
		elements = 2*m.fields + 1
	case isSearch:
		search(r, a.Rest, w)
	default:
		aggregation(r, a.Rest, w)
	}
	if w.Proto < 3 {
		r.profile.reply(w, isHybrid)
		w.SetArray(m.header, elements)
		return
	}
	r.profile.reply(m.field("Profile"), isHybrid)
	m.end()
}

// lap ends a phase, and returns how long it has taken.
func (p *profile) lap() (nanos int64) {
	now := clock.Monotonic()
	nanos, p.lapped = now-p.lapped, now
	return nanos
}

// prepare is called before a finder waits for the index and looks its words up. The result is called after that.
func (p *profile) prepare(f *finder) (done func()) {
	p.finder, p.parsingNanos = f, p.lap()
	return func() { p.preparingNanos = p.lap() }
}

// note ends a step that has passed so many documents on. A step that is repeated has the sum of its times.
func (p *profile) note(name string, rows int) {
	if p == nil {
		return
	}
	at := slices.IndexFunc(p.steps, func(m aggregate.Measure) bool { return m.Name == name })
	if at < 0 {
		at, p.steps = len(p.steps), append(p.steps, aggregate.Measure{Name: name})
	}
	p.steps[at].Nanos += p.lap()
	p.steps[at].Rows = rows
}

// begin starts a pipeline, whose rows come from a step that a profile calls source.
func (r *run) begin(plan *aggregate.Plan, source string) *aggregate.Run {
	pipeline := plan.Begin(r)
	if r.profile != nil {
		r.profile.pipeline = pipeline
		pipeline.Measure(source, clock.Monotonic)
	}
	return pipeline
}

// notePipeline follows the end of the pipeline. The time that its steps have not taken is that of its source.
func (p *profile) notePipeline() {
	if p == nil {
		return
	}
	steps := p.pipeline.Measures()
	steps[0].Nanos = p.lap()
	for _, step := range steps[1:] {
		steps[0].Nanos -= step.Nanos
	}
	p.steps = append(p.steps, steps...)
}

// beginSide gives a search of FT.HYBRID a profile of its own, until endSide.
func (p *profile) beginSide(side int) {
	if p == nil {
		return
	}
	if side == textSide {
		p.parsingNanos = p.lap()
	}
	p.run.beginProfile(p.proto, p.isLimited)
	p.run.profile.side, p.run.profile.whole = side, p
}

func (p *profile) endSide() {
	if p == nil {
		return
	}
	if p.finder != nil {
		p.noteNode(p.texts())
	}
	p.run.profile = p.whole
	p.whole.lap()
}

// texts returns the node's ID and its profile, as a report has them.
func (p *profile) texts() []string {
	id, w := "", &resp.Writer{Proto: p.proto}
	if cluster := p.run.server.engine.Cluster(); cluster != nil {
		id = cluster.Status().Self.ID
	}
	p.replyOwn(w, id)
	return []string{id, string(w.Buf)}
}

// noteNode takes the texts of a node. It keeps the first, which are not those of the errand that only loads a deep page.
func (p *profile) noteNode(texts []string) {
	if p == nil || len(texts) != 2 {
		return
	}
	whole := p
	if p.whole != nil {
		whole = p.whole
	}
	at := slices.IndexFunc(whole.nodes, func(n nodeProfile) bool { return n.id == texts[0] })
	if at < 0 {
		at, whole.nodes = len(whole.nodes), append(whole.nodes, nodeProfile{id: texts[0]})
	}
	if known := &whole.nodes[at].sides[p.side]; *known == "" {
		*known = texts[1]
	}
}
