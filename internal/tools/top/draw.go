package top

import (
	"cmp"
	"slices"
	"strings"

	"hyperkv/internal/tools/watch"
)

// A pen makes the lines of a picture, in colour or without.
type pen struct{ color bool }

// Styles, as SGR sequences have them.
const (
	bold, faint, reverse     = "1", "2", "7"
	red, green, yellow, cyan = "31", "32", "33", "36"
)

var tones = map[watch.Tone]string{watch.Good: green, watch.Warn: yellow, watch.Bad: red}

const (
	gap = "  "
	// A figure or a panel needs so much to stand beside another.
	figureWidthMin, panelWidthMin = 36, 68
	barWidth                      = 10
	// dataWidthMin is how far a column of data is narrowed before minor ones are left out.
	dataWidthMin = 24
)

func (p pen) paint(style, text string) string {
	if !p.color || style == "" {
		return text
	}
	return "\x1b[" + style + "m" + text + "\x1b[0m"
}

func (p pen) title(address string, picture *watch.Picture, width int) string {
	name := clip(strings.TrimSpace(picture.Name+" "+watch.Printable(address)), width)
	facts := picture.Facts
	if picture.Node {
		facts = slices.Concat([]string{"figures of this node only"}, facts)
	}
	return p.paint(bold, name) + p.paint(faint, clip(gap+strings.Join(facts, " · "), width-cells(name)))
}

// everything is all views, with each panel once.
func (p pen) everything(address string, picture *watch.Picture, width int) []string {
	lines := slices.Concat([]string{p.title(address, picture, width), ""}, p.alerts(picture, width), p.figures(picture, width))
	seen := map[string]bool{}
	for _, view := range picture.Views {
		for _, panel := range view.Panels {
			if !seen[panel.ID] {
				lines = append(lines, p.panel(panel, width)...)
			}
			seen[panel.ID] = true
		}
	}
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return lines[:len(lines)-1]
}

func (p pen) viewLines(picture *watch.Picture, view, width int) []string {
	lines, panels := p.alerts(picture, width), picture.Views[view].Panels
	if view == 0 {
		lines = append(lines, p.figures(picture, width)...)
	}
	columns := min(max(width/panelWidthMin, 1), 2)
	if id := picture.Views[view].ID; id == "clients" || id == "cluster" { // their tables are wide
		columns = 1
	}
	return append(lines, grid(panels, columns, width, p.panel)...)
}

func (p pen) alerts(picture *watch.Picture, width int) (lines []string) {
	for _, alert := range picture.Alerts {
		for _, part := range wrap("! "+alert, width) {
			lines = append(lines, p.paint(red, part))
		}
	}
	if lines != nil {
		lines = append(lines, "")
	}
	return lines
}

// grid puts things beside each other. draw makes lines of exactly the given width, or empty ones.
func grid[T any](things []T, columns, width int, draw func(T, int) []string) (lines []string) {
	const between = gap + gap
	each := max((width-len(between)*(columns-1))/columns, 1)
	for row := range slices.Chunk(things, columns) {
		var blocks [][]string
		height := 0
		for _, thing := range row {
			blocks = append(blocks, draw(thing, each))
			height = max(height, len(blocks[len(blocks)-1]))
		}
		for y := range height {
			var parts []string
			for _, block := range blocks {
				if y < len(block) && block[y] != "" {
					parts = append(parts, block[y])
				} else {
					parts = append(parts, strings.Repeat(" ", each))
				}
			}
			lines = append(lines, strings.Join(parts, between))
		}
	}
	return lines
}

func (p pen) figures(picture *watch.Picture, width int) []string {
	columns := min(max(width/figureWidthMin, 1), 4)
	if columns == 3 {
		columns = 2
	}
	lines := grid(picture.Figures, columns, width, func(f watch.Figure, width int) []string {
		const titleWidth, textWidth = 12, 12
		return []string{
			fit(f.Title, min(titleWidth, width)) + p.paint(bold, fit(f.Text, min(textWidth, width-titleWidth))) +
				p.paint(cyan, sparkline(f.Lines[0].Values, width-titleWidth-textWidth)),
			p.paint(faint, fit(cmp.Or(f.Problem, f.Note), width)),
		}
	})
	return append(lines, "")
}

// sparkline is the last values, as high as the highest of them makes them.
func sparkline(values []float64, width int) string {
	if width <= 0 {
		return ""
	}
	values = values[max(len(values)-width, 0):]
	levels, highest := []rune("▁▂▃▄▅▆▇"), max(slices.Max(values), 1e-9)
	line := ""
	for _, v := range values {
		if v < 0 {
			line += " "
		} else {
			line += string(levels[int(v/highest*float64(len(levels)-1)+0.5)])
		}
	}
	return fit(line, width)
}

// A column is one of a panel with the room that it gets.
type column struct {
	watch.Column
	index, width int
}

func (p pen) panel(panel watch.Panel, width int) []string {
	title := clip(panel.Title, width)
	lines := []string{p.paint(bold+";"+cyan, title) + p.paint(faint, fit(gap+panel.Note, width-cells(title)))}
	if text, style := cmp.Or(panel.Problem, panel.Empty), yellow; panel.Problem != "" || len(panel.Rows) == 0 {
		if panel.Problem == "" {
			style = faint
		}
		for _, part := range wrap(text, width) {
			lines = append(lines, p.paint(style, fit(part, width)))
		}
		return append(lines, "")
	}
	columns := layOut(panel, width)
	lines = append(lines, p.row(columns, width, func(c column) (watch.Cell, string) { return watch.Cell{Text: c.Name}, faint }))
	for _, row := range panel.Rows {
		lines = append(lines, p.row(columns, width, func(c column) (watch.Cell, string) { return row[c.index], tones[row[c.index].Tone] }))
	}
	return append(lines, "")
}

// layOut fits columns into a width: it narrows the data, then leaves out minor columns from the right, then bars.
func layOut(panel watch.Panel, width int) (columns []column) {
	for i, of := range panel.Columns {
		c := column{Column: of, index: i, width: cells(of.Name)}
		for _, row := range panel.Rows {
			c.width = max(c.width, cells(row[i].Text))
		}
		columns = append(columns, c)
	}
	excess := func() int {
		n := -width - len(gap)
		for _, c := range columns {
			if n += c.width + len(gap); c.Bars {
				n += barWidth + 1
			}
		}
		return n
	}
	narrow := func(least int) {
		for i := range columns {
			if c := &columns[i]; c.Data && c.width > least {
				c.width = max(c.width-max(excess(), 0), least)
			}
		}
	}
	narrow(dataWidthMin)
	for i := len(columns) - 1; i >= 0; i-- {
		if columns[i].Minor && excess() > 0 {
			columns = slices.Delete(columns, i, i+1)
		}
	}
	for i := range columns {
		columns[i].Bars = columns[i].Bars && excess() <= 0
	}
	narrow(dataWidthMin / 3)
	return columns
}

func (p pen) row(columns []column, width int, cellOf func(column) (cell watch.Cell, style string)) (line string) {
	add := func(style, text string) {
		text = clip(text, width)
		line, width = line+p.paint(style, text), width-cells(text)
	}
	for i, c := range columns {
		cell, style := cellOf(c)
		if i > 0 {
			add("", gap)
		}
		if c.Number {
			add(style, strings.Repeat(" ", c.width-cells(cell.Text))+cell.Text)
		} else {
			add(style, fit(cell.Text, c.width))
		}
		if c.Bars {
			add(cyan, " "+fit(strings.Repeat("■", int(cell.Bar*barWidth+0.5)), barWidth))
		}
	}
	return line + strings.Repeat(" ", width)
}
