package browse

import (
	"bytes"
	"fmt"
	"strings"

	"hyperkv/resp"
)

// Deleting by pattern is a job of BULKDEL, which the console's own server runs for the whole cluster. A deletion names no
// pattern of its own, but a finished count: so a deletion has the database, the pattern and the type that were counted.

const errNoBulkDelete resp.Error = "NOPERM Deleting by pattern needs the ACL rules +bulkdel +scan +unlink"

var errNoCount = fmt.Errorf("%w: the keys have not been counted, or the server has restarted since. Count them again", ErrConflict)

// A BulkRequest starts, inspects or stops a job.
type BulkRequest struct {
	// Action is "count", which takes Database, Pattern and Type; "delete", which takes Database and the ID of a count; or
	// "status" or "stop", which take the ID of any job.
	Action   string
	Database int
	Pattern  []byte
	Type     string
	ID       string
}

// A Job is the report of BULKDEL.
type Job struct {
	ID       string   `json:"id"`
	State    string   `json:"state"`
	Reason   string   `json:"reason"`
	Database int      `json:"database"`
	Pattern  []byte   `json:"pattern"`
	Type     string   `json:"type"`
	DryRun   bool     `json:"dryRun"`
	Percent  int64    `json:"percent"`
	Matched  int64    `json:"matched"`
	Denied   int64    `json:"denied"`
	Sample   [][]byte `json:"sample"`
}

// BulkDelete returns the report of the job that the request has started or named.
func BulkDelete(c *Client, q BulkRequest) (*Job, error) {
	if err := c.use(q.Database); err != nil {
		return nil, err
	}
	switch q.Action {
	case "count":
		if len(q.Pattern) == 0 {
			return nil, fmt.Errorf("%w: the pattern is empty", ErrRequest)
		}
		return c.startJob("DRYRUN", q.Pattern, q.Type)
	case "delete":
		count, err := c.job("STATUS", q.ID)
		if err != nil && !strings.HasPrefix(err.Error(), "ERR no such job") {
			return nil, err
		}
		if err != nil || !count.DryRun || count.State != "done" || count.Database != q.Database {
			return nil, errNoCount
		}
		return c.startJob("MATCH", count.Pattern, count.Type)
	case "status", "stop":
		return c.job(q.Action, q.ID)
	}
	return nil, fmt.Errorf("%w: there is no action %q", ErrRequest, q.Action)
}

func (c *Client) startJob(subcommand string, pattern []byte, kind string) (*Job, error) {
	args := []string{"BULKDEL", subcommand, string(pattern), "ASYNC"}
	if kind != "" {
		args = append(args, "TYPE", kind)
	}
	if !c.Allows(args...) || !c.Allows("BULKDEL", "STATUS", "id") {
		return nil, errNoBulkDelete
	}
	id, err := c.Local(args...)
	if err != nil {
		return nil, err
	}
	return c.job("STATUS", id.Text())
}

func (c *Client) job(subcommand, id string) (*Job, error) {
	v, err := c.Local("BULKDEL", subcommand, id)
	if err != nil {
		return nil, err
	}
	job := &Job{ID: id, State: Field(v, "state").Text(), Reason: Field(v, "reason").Text(), Database: int(Field(v, "db").Int),
		Pattern: bytes.Clone(Field(v, "pattern").Str), Type: Field(v, "type").Text(), DryRun: Field(v, "dry-run").Int != 0,
		Percent: Field(v, "percent").Int, Matched: Field(v, "matched").Int, Denied: Field(v, "denied").Int}
	for _, name := range Field(v, "sample").Elems {
		job.Sample = append(job.Sample, append([]byte{}, name.Str[:min(len(name.Str), nameBytesMax)]...))
	}
	return job, nil
}
