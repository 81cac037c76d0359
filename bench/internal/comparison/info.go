package comparison

import (
	"fmt"
	"strconv"
	"strings"

	"hyperkv/internal/client"
)

// infoFields are those of a section of INFO; what the server does not know is simply absent.
func infoFields(c *client.Conn, section string) (map[string]string, error) {
	reply, err := c.Do("INFO", section)
	if err != nil {
		return nil, fmt.Errorf("INFO %s: %w", section, err)
	}
	fields := map[string]string{}
	for line := range strings.Lines(reply.Text()) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields, nil
}

// infoNumber is a field of INFO that has to be there.
func infoNumber(c *client.Conn, section, name string) (int64, error) {
	fields, err := infoFields(c, section)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(fields[name], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("INFO %s has no number for %s", section, name)
	}
	return n, nil
}
