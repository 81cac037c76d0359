package bulkdel

import (
	"fmt"

	"hyperkv/engine"
)

var wordUnlink = []byte("UNLINK")

// rights asks the rules of a job's user, as they are at the moment. The gate judges each command of the job again, so
// rights only spares the job the refusals, and tells a key to skip from a reason to end. Immutable.
type rights struct {
	job          *job
	unlink       *engine.Command
	needed       []neededCommand
	beganEnabled bool // the connections of a disabled user go on working, so such a user may start a job
}

type neededCommand struct {
	command *engine.Command
	args    [][]byte
}

func rightsOf(j *job) rights {
	table := j.engine.Table
	r := rights{job: j, unlink: table.Find("unlink"), beganEnabled: j.account != nil && j.account.User().Enabled()}
	word := "match"
	if j.dryRun {
		word = "dryrun"
	}
	r.needed = []neededCommand{
		{table.Find("bulkdel|" + word), [][]byte{[]byte("BULKDEL"), []byte(word), j.pattern}},
		{table.Find("scan"), [][]byte{[]byte("SCAN"), []byte("0")}},
		{r.unlink, [][]byte{wordUnlink}},
	}
	return r
}

// mayRun is nil if the user may run a command.
func (r rights) mayRun(c *engine.Command, args [][]byte) *engine.Refusal {
	return r.job.engine.MayRunIn(r.job.account, r.job.database, c, args)
}

// refusal names a command that the job needs and the user may not run; nil if there is none.
func (r rights) refusal() *engine.Refusal {
	for _, needed := range r.needed {
		if refusal := r.mayRun(needed.command, needed.args); refusal != nil {
			return refusal
		}
	}
	return nil
}

// check returns why the job must not go on, or nil.
func (r rights) check() error {
	if r.beganEnabled && !r.job.account.User().Enabled() {
		return fmt.Errorf("user %s was disabled or deleted", r.job.userName)
	}
	if refusal := r.refusal(); refusal != nil {
		return refusal
	}
	return nil
}

// filter divides keys by whether the user may delete them. together reports whether one UNLINK may name all allowed keys,
// which it may not if different selectors allow them.
func (r rights) filter(keys [][]byte) (allowed, denied [][]byte, together bool) {
	if r.mayRun(r.unlink, unlinkCommand(keys...)) == nil {
		return keys, nil, true
	}
	for _, key := range keys {
		if r.mayRun(r.unlink, unlinkCommand(key)) == nil {
			allowed = append(allowed, key)
		} else {
			denied = append(denied, key)
		}
	}
	return allowed, denied, r.mayRun(r.unlink, unlinkCommand(allowed...)) == nil
}

func unlinkCommand(keys ...[]byte) [][]byte { return append([][]byte{wordUnlink}, keys...) }
