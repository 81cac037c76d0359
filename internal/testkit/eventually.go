package testkit

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/backoff"
)

// Patience bounds a wait for something that must happen. Only a failing test waits that long, so it
// is far more than a busy machine needs.
const Patience = time.Minute

// pollMax is the longest pause between two looks at a condition.
const pollMax = 20 * time.Millisecond

// Eventually waits until the condition holds, and fails the test if it does not within Patience. The
// failure prints what with %v, so a fmt.Stringer can tell the state at that moment: see Last.
func Eventually(t testing.TB, what any, holds func() bool) {
	t.Helper()
	if !Poll(Patience, holds) {
		t.Fatalf("after %v, still waiting for: %v", Patience, what)
	}
}

// Last describes a wait by a function, which Eventually calls only when the wait has failed.
type Last func() string

func (l Last) String() string { return l() }

// AwaitReply sends a command until its reply has a text in it, as it is or as redis-cli shows it.
func AwaitReply(t testing.TB, c Doer, text string, command ...string) {
	t.Helper()
	var reply string
	Eventually(t, Last(func() string { return fmt.Sprintf("%q in the reply to %q, which is %s", text, command, reply) }), func() bool {
		v, err := c.Do(command...)
		if err != nil {
			reply = err.Error()
			return false
		}
		reply = v.String()
		return strings.Contains(reply, text) || strings.Contains(v.Text(), text)
	})
}

// Poll reports whether the condition came to hold within patience. It is Eventually for callers that
// have no test at hand, or that go on after a time-out. The condition is always tried after the last
// pause, so a stall of the machine alone cannot fail the wait.
func Poll(patience time.Duration, holds func() bool) bool {
	deadline := time.Now().Add(patience)
	for pauses := (backoff.Backoff{Min: 100 * time.Microsecond, Max: pollMax}); ; {
		late := time.Now().After(deadline)
		if holds() {
			return true
		}
		if late {
			return false
		}
		time.Sleep(pauses.Next(0))
	}
}

// KillScript sends SCRIPT KILL or FUNCTION KILL, as family says, until there is a script to kill.
func KillScript(t testing.TB, killer Doer, family string) {
	t.Helper()
	Eventually(t, family+" KILL to find a script", func() bool {
		v, err := killer.Do(family, "KILL")
		if err != nil || v.Err() != nil && !strings.HasPrefix(v.Err().Error(), "NOTBUSY") {
			t.Fatalf("%s KILL: %v, %v", family, v, err)
		}
		return v.Err() == nil
	})
}
