package watch

// A Picture is a server at a moment. Immutable once returned.
type Picture struct {
	Name string `json:"name"`
	// Node reports whether the server is a node of a cluster. The figures then cover that node only.
	Node bool `json:"node,omitempty"`
	// Facts say what the server is, and Alerts what is wrong with it.
	Facts  []string `json:"facts"`
	Alerts []string `json:"alerts"`
	// Times are those of the values of all Lines, in Unix milliseconds.
	Times   []int64  `json:"times"`
	Figures []Figure `json:"figures"`
	Views   []View   `json:"views"`
}

// A Figure is a number that changes, with its past.
type Figure struct {
	Title string `json:"title"`
	Text  string `json:"text"`
	Note  string `json:"note"`
	// Problem says why there is no number.
	Problem string `json:"problem,omitempty"`
	// Unit is that of the lines: "count", "micros", "bytes" or "percent".
	Unit  string `json:"unit"`
	Lines []Line `json:"lines"`
}

// A Line has a value for each of the Times, the oldest first. The first Line of a Figure is the figure.
type Line struct {
	Name   string    `json:"name"`
	Values []float64 `json:"values"`
}

// Unknown is the value of a Line where it has none.
const Unknown = -1

// A View is panels that are looked at together. The figures belong to the first.
type View struct {
	ID     string  `json:"id"`
	Title  string  `json:"title"`
	Panels []Panel `json:"panels"`
}

// A Panel is a table.
type Panel struct {
	ID    string `json:"id"`
	Title string `json:"title"`
	Note  string `json:"note,omitempty"`
	// Problem says why the server has not answered, and Empty what it means that there are no rows.
	Problem string   `json:"problem,omitempty"`
	Empty   string   `json:"empty,omitempty"`
	Columns []Column `json:"columns"`
	Rows    [][]Cell `json:"rows"`
}

// A Column is of words, unless it says otherwise.
type Column struct {
	Name   string `json:"name"`
	Number bool   `json:"number,omitempty"`
	Bars   bool   `json:"bars,omitempty"`  // beside the numbers
	Data   bool   `json:"data,omitempty"`  // what clients have written, of any length
	Minor  bool   `json:"minor,omitempty"` // left out where there is no room
}

// A Cell is a text. In a column of bars, the longest Bar is 1.
type Cell struct {
	Text string  `json:"text"`
	Bar  float64 `json:"bar,omitempty"`
	Tone Tone    `json:"tone,omitempty"`
	// Link is the URL of another node's console.
	Link string `json:"link,omitempty"`
}

// A Tone says how a state is to be taken.
type Tone string

// The tones.
const (
	Good Tone = "good"
	Warn Tone = "warn"
	Bad  Tone = "bad"
)

func words(name string) Column   { return Column{Name: name} }
func numbers(name string) Column { return Column{Name: name, Number: true} }
func bars(name string) Column    { return Column{Name: name, Number: true, Bars: true} }
func data(name string) Column    { return Column{Name: name, Data: true} }

func minor(c Column) Column {
	c.Minor = true
	return c
}

// plain is the cell of a text from anywhere.
func plain(text string) Cell { return Cell{Text: Printable(text)} }

func toned(text string, tone Tone) Cell { return Cell{Text: Printable(text), Tone: tone} }

// bar is the cell of an amount, which scaleBars compares with the others of its column.
func bar(text string, amount float64) Cell { return Cell{Text: text, Bar: amount} }

func (p *Panel) add(row ...Cell) { p.Rows = append(p.Rows, row) }

// scaleBars makes the longest bar of each column 1.
func (p *Panel) scaleBars() {
	for column := range p.Columns {
		longest := 0.0
		for _, row := range p.Rows {
			longest = max(longest, row[column].Bar)
		}
		for _, row := range p.Rows {
			row[column].Bar = share(max(row[column].Bar, 0), longest)
		}
	}
}

// share is part/whole, and 0 of nothing.
func share(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return part / whole
}
