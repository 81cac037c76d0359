package aggregate

// A Measure is what one step of a run has done, for FT.PROFILE.
type Measure struct {
	Name string
	// Nanos is the time of the step without that of the later ones, and Rows how many rows the step has passed on.
	Nanos int64
	Rows  int
}

// measuring is a stage around another one.
type measuring struct {
	Measure
	stage stage
	now   func() int64
}

// Measure has a run time its steps. It is called before the first row. source is the name of a further step at the front, which
// only counts the rows that are pushed or passed over.
func (r *Run) Measure(source string, now func() int64) {
	r.measured = []*measuring{{Measure{Name: source}, passing{}, now}}
	for _, s := range r.stages {
		r.measured = append(r.measured, &measuring{Measure{Name: nameOf(s)}, s, now})
	}
	r.stages = nil
	for _, m := range r.measured {
		r.stages = append(r.stages, m)
	}
}

// Measures returns those of a run that has finished.
func (r *Run) Measures() (all []Measure) {
	for _, m := range r.measured {
		all = append(all, m.Measure)
	}
	return all
}

// nameOf returns what Redis calls a step.
func nameOf(s stage) string {
	switch s := s.(type) {
	case *grouping:
		return "Grouper"
	case *sorting:
		return "Sorter"
	case *computing:
		if s.kind == filterStep {
			return "Filter"
		}
		return "Projector"
	}
	return "Pager/Limiter"
}

func (m *measuring) push(row *Row, next func(*Row)) {
	m.Nanos -= m.now()
	m.stage.push(row, m.around(next))
	m.Nanos += m.now()
}

func (m *measuring) finish(next func(*Row)) {
	m.Nanos -= m.now()
	m.stage.finish(m.around(next))
	m.Nanos += m.now()
}

// around stops the step's clock while a row is with the later steps.
func (m *measuring) around(next func(*Row)) func(*Row) {
	return func(row *Row) {
		m.Rows++
		m.Nanos += m.now()
		next(row)
		m.Nanos -= m.now()
	}
}

type passing struct{}

func (passing) push(row *Row, next func(*Row)) { next(row) }

func (passing) finish(func(*Row)) {}
