package report

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"hyperkv/bench/internal/comparison"
)

// WriteSweepJSON writes the data file of a Sweep, with one load in a line.
func WriteSweepJSON(w io.Writer, s *comparison.Sweep) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	const start = `{"name":` // inside a string, the quotes would be escaped
	_, err = fmt.Fprintf(w, "%s\n", bytes.ReplaceAll(text, []byte(start), []byte("\n"+start)))
	return err
}

// ReadSweep reads a data file.
func ReadSweep(r io.Reader) (*comparison.Sweep, error) {
	s := &comparison.Sweep{}
	if err := json.NewDecoder(r).Decode(s); err != nil {
		return nil, fmt.Errorf("not the raw data of a sweep: %w", err)
	}
	if len(s.Loads) == 0 || s.ControlOf < 0 || s.ControlOf >= len(s.Servers)-1 {
		return nil, errors.New("not the raw data of a sweep: it has no loads, or no control")
	}
	for _, l := range s.Loads {
		for run := &l; run != nil; run = run.Again {
			if len(run.Turns) != len(s.Servers) {
				return nil, fmt.Errorf("the load %q has the turns of %d servers, and the sweep has %d", l.Name, len(run.Turns), len(s.Servers))
			}
		}
	}
	return s, nil
}
