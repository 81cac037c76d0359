package guest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// session wraps a script, so that all scripts of a boot behave like lines in one terminal: the working directory and exported
// variables carry over. Output goes through a file, because a background job would keep a pipe open.
const session = `
export HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive
cd
[ ! -e /run/session ] || . /run/session
(
trap '{ export -p; printf "cd %%q\n" "$PWD"; } >/run/session' EXIT
set -eo pipefail
%s
) </dev/null >/run/output-$$ 2>&1
code=$?
cat /run/output-$$
exit $code`

// guestPatienceSeconds bounds await, by the guest's clock.
const guestPatienceSeconds = 180

// try runs a script in the guest, up to the first command that fails. It returns all output, trimmed, and the exit code.
func (m *machine) try(t *testing.T, script string) (output string, code int) {
	t.Helper()
	start := time.Now()
	output, code, err := m.execute(fmt.Sprintf(session, script))
	if err != nil {
		t.Fatalf("%s\n%v\n%s", script, err, m.serial("console"))
	}
	output = strings.TrimSpace(output)
	t.Logf("$ %s\n%s\n(exit %d after %.0f s)", strings.TrimSpace(script), output, code, time.Since(start).Seconds())
	return output, code
}

// sh is try for a script that must succeed.
func (m *machine) sh(t *testing.T, script string) string {
	t.Helper()
	output, code := m.try(t, script)
	if code != 0 {
		t.FailNow()
	}
	return output
}

// expect runs a script that must succeed, and whose last line of output must be want.
func (m *machine) expect(t *testing.T, script, want string) {
	t.Helper()
	if output := m.sh(t, script); !strings.HasSuffix("\n"+output, "\n"+want) {
		t.Fatalf("the output does not end in the line %q", want)
	}
}

// await repeats a command until it succeeds.
func (m *machine) await(t *testing.T, command string) {
	t.Helper()
	m.sh(t, fmt.Sprintf("until { %s; } &>/run/await; do [ $SECONDS -lt %d ] || { cat /run/await; exit 1; }; sleep 1; done", command, guestPatienceSeconds))
}

// story runs a subtest that builds on the earlier ones, so a failure ends the whole test. The script diagnose then runs for the log.
func (m *machine) story(name, diagnose string, run func(t *testing.T)) {
	if m.owner.Run(name, run) {
		return
	}
	m.try(m.owner, "set +e\n"+diagnose)
	m.owner.FailNow()
}

var codePattern = regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```$|`([^`\n]+)`")

// manual returns the first block or span of code on a page that contains phrase.
func manual(t *testing.T, page, phrase string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(tree, page))
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range codePattern.FindAllStringSubmatch(string(text), -1) {
		if code := match[1] + match[2]; strings.Contains(code, phrase) {
			return code
		}
	}
	t.Fatalf("%s has no code with %q", page, phrase)
	return ""
}

// follow runs the code of the manual that contains phrase, as it is written.
func (m *machine) follow(t *testing.T, page, phrase string) string {
	t.Helper()
	return m.sh(t, manual(t, page, phrase))
}
