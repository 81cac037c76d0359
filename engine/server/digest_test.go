package server

import (
	"os"
	"os/exec"
	"testing"
)

// Where Go ends a process that uses SHA-1, asking for a digest must not end the server.
func TestDigestWhereSHA1IsForbidden(t *testing.T) {
	const forbidden = "fips140=only"
	if os.Getenv("GODEBUG") != forbidden {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "GODEBUG="+forbidden)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	c := connect(t, testEngine(t, map[string]string{"enable_debug_command": "yes"}))
	for _, command := range [][]string{{"SET", "a", "1"}, {"DEBUG", "DIGEST"}, {"DEBUG", "DIGEST-VALUE", "a"}} {
		if v, err := c.Do(command...); err != nil || v.Err() != nil {
			t.Errorf("%q: %v %v", command, v, err)
		}
	}
}
