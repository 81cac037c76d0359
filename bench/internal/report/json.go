package report

import (
	"encoding/json"
	"errors"
	"io"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/generator"
)

// Report is the machine-readable form of plain runs.
type Report struct {
	Environment comparison.Environment `json:"environment"`
	Results     []generator.Result     `json:"results"`
}

// ReadComparison reads the raw data that WriteJSON has made of a comparison.
func ReadComparison(r io.Reader) (*comparison.Comparison, error) {
	c := &comparison.Comparison{}
	if err := json.NewDecoder(r).Decode(c); err != nil {
		return nil, err
	}
	if len(c.Servers) == 0 {
		return nil, errors.New("no server was compared there")
	}
	return c, nil
}

// WriteJSON writes any result: a Report, a Comparison, or the
// results of a profile.
func WriteJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", " ")
	return encoder.Encode(value)
}
